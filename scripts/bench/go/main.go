// Command bench provides the Go baselines: `bench load`, `bench fill` and `bench store`.
package main

import (
	"os"
	"strconv"
)

func main() {
	switch os.Args[1] {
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
