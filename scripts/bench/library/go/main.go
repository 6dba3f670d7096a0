// Command library is one member of a three-process cluster of a Go Raft library. It is the
// counterpart of ../member.ts, and answers the same requests.
//
//	library hashicorp|dragonboat ID DIRECTORY ADDRESS...
package main

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

const callTimeout = 5 * time.Second

// member is a running Raft node with an empty state machine.
type member struct {
	isLeader func() bool
	write    func(command []byte) error
	read     func() error
}

type load struct {
	Operation           string
	InFlight, Bytes, Ms int
}

func main() {
	start := map[string]func(int, string, []string) member{
		"hashicorp":  startHashicorp,
		"dragonboat": startDragonboat,
	}[os.Args[1]]
	must(0, os.MkdirAll(os.Args[3], 0o700))
	member := start(must(strconv.Atoi(os.Args[2])), os.Args[3], os.Args[4:])
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for request := new(load); input.Decode(&request) == nil; {
		if request == nil {
			must(0, output.Encode(member.isLeader()))
		} else {
			must(0, output.Encode(member.run(*request)))
		}
	}
}

// run applies a closed-loop load, in which each caller has one call in flight.
func (m member) run(l load) map[string]any {
	latencies, failures := make([][]float64, l.InFlight), make([][]string, l.InFlight)
	end := time.Now().Add(time.Duration(l.Ms) * time.Millisecond)
	var callers sync.WaitGroup
	for caller := range l.InFlight {
		call, command := m.read, make([]byte, l.Bytes)
		if l.Operation == "write" {
			call = func() error { return m.write(command) }
		}
		callers.Go(func() {
			for start := time.Now(); start.Before(end); start = time.Now() {
				if err := call(); err != nil {
					failures[caller] = append(failures[caller], err.Error())
					time.Sleep(20 * time.Millisecond)
				} else {
					latencies[caller] = append(latencies[caller], time.Since(start).Seconds()*1000)
				}
			}
		})
	}
	callers.Wait()
	sorted := slices.Concat(latencies...)
	slices.Sort(sorted)
	result := map[string]any{"calls": len(sorted), "failures": slices.Concat(failures...)}
	if len(sorted) > 0 {
		result["p99Ms"] = sorted[len(sorted)*99/100]
	}
	return result
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
