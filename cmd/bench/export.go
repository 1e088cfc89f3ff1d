package main

import (
	"os"
	"os/exec"
	"runtime/debug"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
)

// commandCosts has the measurements of one command, with one element for each round.
type commandCosts struct {
	elapsed []time.Duration
	cpu     []time.Duration
	peakRSS []float64 // in the unit of getrusage(2), which depends on the system
}

// exportSnapshot compares "snapshot export" with the import of the same table into a single agent. The CPU time and the memory of
// the import are only those of its command. Leaving out the agent's share makes the comparison harder for the export.
func exportSnapshot(b *bench) {
	node := b.startAgents(1)[0]
	source := b.path("virtual")
	backup := b.path("backup")
	b.writeSource(source, million, 0)

	var imports, textExports, csvExports commandCosts
	for range b.rounds {
		imports.measure(node, "table", "import", "virtual", source)
		node.postraft("snapshot", "save", backup)
		node.postraft("table", "drop", "virtual")
		textExports.measure(node, "snapshot", "export", backup, "virtual")
		csvExports.measure(node, "snapshot", "export", backup, "virtual", "--format", "csv")
	}

	b.row("format", "time ratio", "CPU time ratio", "peak memory ratio")
	printRatios := func(format string, exports commandCosts) {
		b.row(format, ratio(exports.elapsed, imports.elapsed), ratio(exports.cpu, imports.cpu), ratio(exports.peakRSS, imports.peakRSS))
	}
	printRatios("text", textExports)
	printRatios("CSV", csvExports)
}

// measure runs a postraft command with its output in a file, and records what it has cost.
func (c *commandCosts) measure(node *agent, args ...string) {
	b := node.bench
	output, err := os.Create(b.path("output"))
	kit.Must(b, err)
	defer output.Close()

	args = append([]string{"--run-dir", node.Path("run"), "--timeout", "10m"}, args...)
	cmd := exec.CommandContext(b.ctx, node.Program, args...)
	cmd.Stdout = output
	cmd.Stderr = b.out
	resetOwnPeakRSS()
	elapsed := timed(func() { kit.Must(b, cmd.Run()) })

	process := cmd.ProcessState
	c.elapsed = append(c.elapsed, elapsed)
	c.cpu = append(c.cpu, process.UserTime()+process.SystemTime())
	c.peakRSS = append(c.peakRSS, float64(process.SysUsage().(*syscall.Rusage).Maxrss))
}

// resetOwnPeakRSS keeps earlier scenarios out of a measurement. On Linux, a child starts with the peak resident size of its parent.
func resetOwnPeakRSS() {
	const resetPeak = "5" // See proc(5).
	debug.FreeOSMemory()
	os.WriteFile("/proc/self/clear_refs", []byte(resetPeak), 0) // Other systems do not have this file.
}
