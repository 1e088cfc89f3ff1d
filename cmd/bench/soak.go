package main

// The scenario soak shows whether the agent's memory levels off. It runs the site of the scenario release for a long time. Each step does
// a little of everything that could leave something behind: mail from new senders, changed rows, writes, temporary entries and commands.

import (
	"fmt"
	"slices"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// soakFactor is how many times longer than the option --time the scenario lasts.
	soakFactor = 400

	// soakPeriods is the number of equal periods into which that time is divided. Each has one row of output.
	soakPeriods = 10

	// soakPause is the time between two steps. It lets the reader see most changes of the database one by one.
	soakPause = time.Second

	messagesPerStep = 20

	// keptSteps is the number of steps after which a new row or entry is deleted, so that the data itself does not grow.
	keptSteps = 20

	// maxSoakGrowth is the highest ratio of the memory in the last period to the highest in the first half. It allows for the
	// garbage collector, and for a history that is still filling up.
	maxSoakGrowth = 1.15
)

// soak fails if the agent's memory still grows in the second half of the run.
func soak(b *bench) {
	if !b.canRunSQLSite() {
		return
	}
	site := b.startMigratedSite("soak", b.bin)
	b.awaitCopies(site.agents)
	site.agents[0].postraft("table", "create", "bans")

	b.row("after", "messages", "agent's memory, median", "highest")
	period := soakFactor * b.time / soakPeriods
	start := time.Now()
	step := 0
	var medians []float64
	for number := 1; number <= soakPeriods; number++ {
		var samplesMB []float64
		end := start.Add(time.Duration(number) * period)
		for len(samplesMB) == 0 || time.Now().Before(end) {
			site.soakStep(b, step)
			step++
			samplesMB = append(samplesMB, largestMemory(site.agents, "VmRSS:"))
			b.sleep(min(soakPause, period))
		}
		medians = append(medians, median(samplesMB))
		b.row(time.Since(start).Round(time.Second),
			step*messagesPerStep,
			fmt.Sprintf("%.0f MB", median(samplesMB)),
			fmt.Sprintf("%.0f MB", slices.Max(samplesMB)))
	}

	growth := medians[soakPeriods-1] / slices.Max(medians[:soakPeriods/2])
	fmt.Fprintf(b.out, "The last period has %.2f times the highest median of the first half.\n", growth)
	if growth > maxSoakGrowth {
		b.Fatalf("the agent's memory has not levelled off: the limit for that ratio is %.2f", maxSoakGrowth)
	}
}

// soakStep sends mail, replaces one mailbox and one temporary entry, and runs the commands that an operator repeats.
func (s *healthySite) soakStep(b *bench, step int) {
	kit.Must(b, s.send(b, messagesPerStep))
	added := fmt.Sprintf("new%d@d1.example", step)
	deleted := fmt.Sprintf("new%d@d1.example", step-keptSteps)
	statements := fmt.Sprintf("INSERT INTO mail.mailbox (address) VALUES ('%s'); DELETE FROM mail.mailbox WHERE address = '%s'", added, deleted)
	b.execSQL(s.panel.socket, statements)

	a := s.agents[0]
	lifetime := keptSteps * soakPause
	a.postraft("put", "bans", fmt.Sprintf("client%d.example", step), "REJECT", "--expires", lifetime.String())
	a.postraft("status")
}
