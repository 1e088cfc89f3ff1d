package main

// These scenarios compare what a healthy relay costs with the last release. Both versions run at the same time, and
// the figures are bytes and CPU time, so other load on the machine hardly affects the ratios.

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// trickleFactor is how many times longer than the option --time a round of trickle lasts. It makes only one put a second.
	trickleFactor = 8

	// settleFactor is how many times --time is waited for the work that follows an import, such as the writing of the standby copy.
	settleFactor = 4

	fanoutAgents = 5
)

// hasLastRelease reports whether the programs of the last release are there, and says so if they are not.
func (b *bench) hasLastRelease() bool {
	_, err := os.Stat(filepath.Join(b.releaseBin, "postraft"))
	if err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the last release, whose programs are not in %s\n", b.releaseBin)
	}
	return err == nil
}

// withPrograms returns a bench with other programs and a subdirectory. Its processes end with those of b.
func (b *bench) withPrograms(name, bin string) *bench {
	other := &bench{options: b.options, scope: b.scope, out: b.out, dir: b.path(name), summary: b.summary}
	other.bin = bin
	kit.Must(b, os.Mkdir(other.dir, 0o755))
	return other
}

// A usage is what some agents have consumed.
type usage struct {
	cpu          time.Duration
	bytesWritten float64 // bytes passed to write(2), also for sockets
	bytesToDisk  float64 // bytes sent to the disk, in whole pages
}

func usageOf(agents []*agent) usage {
	var total usage
	for _, a := range agents {
		total.cpu += cpuTime(a.Cmd.Process.Pid)
		counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", a.Cmd.Process.Pid)) // Without it, the ratios are NaN.
		for line := range strings.Lines(string(counters)) {
			var name string
			var value float64
			fmt.Sscan(line, &name, &value)
			switch name {
			case "wchar:":
				total.bytesWritten += value
			case "write_bytes:":
				total.bytesToDisk += value
			}
		}
	}
	return total
}

// A costComparison has one cluster of each version, and what they have consumed in each round.
type costComparison struct {
	current, last             []*agent
	currentRounds, lastRounds []usage
}

// startBoth starts one cluster of each version, in the subdirectories with the given suffix.
func startBoth(b *bench, suffix string, agents int) *costComparison {
	return &costComparison{
		current: b.withPrograms("current"+suffix, b.bin).startAgents(agents),
		last:    b.withPrograms("last"+suffix, b.releaseBin).startAgents(agents),
	}
}

// onBoth does the same work with the first agent of each cluster.
func (c *costComparison) onBoth(work func(*agent)) {
	work(c.current[0])
	work(c.last[0])
}

// measure records what both clusters consume during one round.
func (c *costComparison) measure(round func()) {
	current, last := usageOf(c.current), usageOf(c.last)
	round()
	c.currentRounds = append(c.currentRounds, usageOf(c.current).since(current))
	c.lastRounds = append(c.lastRounds, usageOf(c.last).since(last))
}

func (u usage) since(start usage) usage {
	return usage{cpu: u.cpu - start.cpu, bytesWritten: u.bytesWritten - start.bytesWritten, bytesToDisk: u.bytesToDisk - start.bytesToDisk}
}

// print prints the totals of all rounds, divided by count. Totals include rare work, which a median would hide.
func (c *costComparison) print(b *bench, name string, count int) {
	current, last := perOperation(c.currentRounds, count), perOperation(c.lastRounds, count)
	b.row(name,
		fmt.Sprintf("%v, %.2f", round3(current.cpu), float64(current.cpu)/float64(last.cpu)),
		fmt.Sprintf("%.0f, %.2f", current.bytesToDisk, current.bytesToDisk/last.bytesToDisk),
		fmt.Sprintf("%.0f, %.2f", current.bytesWritten, current.bytesWritten/last.bytesWritten))
	b.summary.add("the last release's CPU time, "+name, []float64{float64(current.cpu) / float64(last.cpu)})
}

func printCostHeader(b *bench, subject string) {
	b.row(subject, "CPU time, ratio", "bytes to disk, ratio", "bytes to write(2), ratio")
}

// perOperation returns the sum of some rounds, divided by the number of operations in them.
func perOperation(rounds []usage, count int) usage {
	var mean usage
	for _, round := range rounds {
		mean.cpu += round.cpu / time.Duration(count)
		mean.bytesWritten += round.bytesWritten / float64(count)
		mean.bytesToDisk += round.bytesToDisk / float64(count)
	}
	return mean
}

// trickle makes one put a second in a large table, as a stream of bans would.
func trickle(b *bench) {
	if !b.hasLastRelease() {
		return
	}
	putsPerRound := max(int(trickleFactor*b.time/time.Second), 1)
	printCostHeader(b, "one put; table size")
	for _, size := range []int{entries, million} {
		c := startBoth(b, fmt.Sprint(size), 1)
		b.writeSource(b.path("source"), size, 0)
		c.onBoth(func(a *agent) { a.importAll(b.path("source")) })
		b.sleep(2 * settleFactor * b.time)

		for round := range b.rounds {
			c.measure(func() { c.putEachSecond(b, round*putsPerRound, putsPerRound) })
		}
		c.print(b, fmt.Sprint(size), b.rounds*putsPerRound)
	}
}

// putEachSecond adds count entries to both clusters, one each second. Their keys are numbered from first.
func (c *costComparison) putEachSecond(b *bench, first, count int) {
	for i := range count {
		key := fmt.Appendf(nil, "added%d@example.com", first+i)
		c.onBoth(func(a *agent) { kit.Must(b, a.api.Put(b.ctx, "virtual", key, []byte("mailbox@example.net"), false)) })
		b.sleep(time.Second)
	}
}

// fanout measures what the import of a new table costs each node of a cluster. The work for each node does not depend on their number, so
// a small cluster is enough. The same pause without an import shows how much of that cost is the idle load.
func fanout(b *bench) {
	if !b.hasLastRelease() {
		return
	}
	c := startBoth(b, "", fanoutAgents)
	b.sleep(settleFactor * b.time)
	printCostHeader(b, "each node")

	idle := &costComparison{current: c.current, last: c.last}
	for round := range b.rounds {
		b.writeSource(b.path("source"), entries, round)
		table := fmt.Sprint("table", round)
		c.measure(func() {
			defer b.sleep(settleFactor * b.time)
			c.onBoth(func(a *agent) { a.postraft("table", "import", table, b.path("source")) })
		})
		idle.measure(func() { b.sleep(settleFactor * b.time) })
	}
	c.print(b, "an import, and a pause", b.rounds*fanoutAgents)
	idle.print(b, "the pause alone", b.rounds*fanoutAgents)
}

// largestMemory returns the highest value that any of the agents has for a field of /proc/PID/status, in megabytes.
func largestMemory(agents []*agent, field string) float64 {
	largest := 0
	for _, a := range agents {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid)) // Without it, the figure is zero.
		_, rest, _ := strings.Cut(string(status), field)
		kilobytes, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
		largest = max(largest, kilobytes)
	}
	return float64(largest) / 1000
}
