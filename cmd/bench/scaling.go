package main

import (
	"fmt"
	"syscall"
	"time"
)

// scaling compares the CPU time of two imports, of which one is ten times as large. It counts the command and the agent.
func scaling(b *bench) {
	agent := b.startAgents(1)[0]
	sizes := []int{million, 10 * million}
	for _, size := range sizes {
		b.writeSource(b.path(fmt.Sprint(size)), size, 0)
	}
	cpu := make([][]time.Duration, len(sizes))
	for range b.rounds {
		for i, size := range sizes {
			before := cpuTime(agent.Cmd.Process.Pid) + commandsCPUTime()
			agent.postraft("table", "import", "virtual", b.path(fmt.Sprint(size)))
			cpu[i] = append(cpu[i], cpuTime(agent.Cmd.Process.Pid)+commandsCPUTime()-before)
			agent.postraft("table", "drop", "virtual")
			time.Sleep(snapshotSettles)
		}
	}
	b.row("one million", "ten million", "ratio")
	b.row(spread(cpu[0]), spread(cpu[1]), ratio(cpu[1], cpu[0]))
}

// snapshotSettles keeps the snapshots that follow one import out of the measurement of the next.
const snapshotSettles = 15 * time.Second

// commandsCPUTime returns the CPU time of the child processes that have ended.
func commandsCPUTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_CHILDREN, &usage) // It fails only for invalid arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
