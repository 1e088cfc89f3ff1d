package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// A usage is what some agents have consumed.
type usage struct {
	cpu         time.Duration
	bytesToDisk float64 // bytes sent to the disk, in whole pages
}

func usageOf(agents []*agent) usage {
	var total usage
	for _, a := range agents {
		total.cpu += cpuTime(a.Cmd.Process.Pid)
		total.bytesToDisk += a.readCounter("io", "\nwrite_bytes:")
	}
	return total
}

func (u usage) since(start usage) usage {
	return usage{cpu: u.cpu - start.cpu, bytesToDisk: u.bytesToDisk - start.bytesToDisk}
}

// largestMemory returns the highest value that any of the agents has for a field of /proc/PID/status, in megabytes.
func largestMemory(agents []*agent, field string) float64 {
	largest := 0.0
	for _, a := range agents {
		largest = max(largest, a.readCounter("status", field))
	}
	return largest / 1000
}

// readCounter returns the number that follows a label in a file of /proc/PID. Without that file or that label, it returns zero.
func (a *agent) readCounter(file, label string) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", a.Cmd.Process.Pid, file))
	_, rest, _ := strings.Cut(string(text), label)
	var number float64
	fmt.Sscan(rest, &number)
	return number
}
