// Command bench provides the Go baselines: `bench core`, `bench load`, `bench fill` and `bench store`.
package main

import (
	"fmt"
	"os"
	"strconv"
	"syscall"
)

func main() {
	switch os.Args[1] {
	case "core":
		numbers := make([]int, 3)
		for at := range numbers {
			number, err := strconv.Atoi(os.Args[2+at])
			must(err)
			numbers[at] = number
		}
		fmt.Println(benchCore(numbers[0], numbers[1], numbers[2]))
	case "load":
		benchLoad(os.Args[2:])
	case "fill":
		keys, err := strconv.Atoi(os.Args[2])
		must(err)
		fill(keys, os.Args[3:])
	case "store":
		benchStore(os.Args[2], os.Args[3])
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// cpuMicros returns the user and system CPU time of this process.
func cpuMicros() int64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return (usage.Utime.Nano() + usage.Stime.Nano()) / 1000
}
