package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"postraft/cmd/internal/kit"
)

// exportAll compares the CPU time of "table export --all" for 2,000 tables with that for 200. The command makes one request for each
// table, so a request whose cost grows with the number of tables shows as a ratio far above 10.
func exportAll(b *bench) {
	agent := b.startAgents(1)[0]
	counts := []int{200, 2000}
	cpu := make([][]time.Duration, len(counts))
	for i, count := range counts {
		dir := b.path("tables")
		b.writeSmallTables(dir, count)
		agent.postraft("apply", dir)
		for range b.rounds {
			before := cpuTime(agent.Cmd.Process.Pid) + commandsCPUTime()
			agent.postraft("table", "export", "--all", dir)
			cpu[i] = append(cpu[i], cpuTime(agent.Cmd.Process.Pid)+commandsCPUTime()-before)
		}
	}
	b.row("200 tables", "2,000 tables", "ratio")
	b.row(spread(cpu[0]), spread(cpu[1]), ratio(cpu[1], cpu[0]))
}

// writeSmallTables fills a directory with files of one entry each.
func (b *bench) writeSmallTables(dir string, count int) {
	kit.Must(b, os.MkdirAll(dir, 0o755))
	for i := range count {
		path := filepath.Join(dir, fmt.Sprint("table", i))
		kit.Must(b, os.WriteFile(path, []byte("info@example.com alice@example.org\n"), 0o644))
	}
}
