package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// exportAll compares the CPU time of "table export --all" for 2,000 tables with that for 200. The command makes one request for each
// table, so a request whose cost grows with the number of tables shows as a ratio far above 10.
func exportAll(b *bench) error {
	agents, err := b.startAgents(1)
	if err != nil {
		return err
	}
	agent := agents[0]
	counts := []int{200, 2000}
	cpu := make([][]time.Duration, len(counts))
	for i, count := range counts {
		dir := b.path("tables")
		if err := writeSmallTables(dir, count); err != nil {
			return err
		}
		if err := agent.postraft("apply", dir); err != nil {
			return err
		}
		for range b.rounds {
			before := cpuTime(agent.Cmd.Process.Pid) + commandsCPUTime()
			if err := agent.postraft("table", "export", "--all", dir); err != nil {
				return err
			}
			cpu[i] = append(cpu[i], cpuTime(agent.Cmd.Process.Pid)+commandsCPUTime()-before)
		}
	}
	b.row("200 tables", "2,000 tables", "ratio")
	b.row(spread(cpu[0]), spread(cpu[1]), ratio(cpu[1], cpu[0]))
	return nil
}

// writeSmallTables fills a directory with files of one entry each.
func writeSmallTables(dir string, count int) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for i := range count {
		path := filepath.Join(dir, fmt.Sprint("table", i))
		if err := os.WriteFile(path, []byte("info@example.com alice@example.org\n"), 0o644); err != nil {
			return err
		}
	}
	return nil
}
