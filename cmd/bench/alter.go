package main

// The scenario alter shows whether the reader of fallback copies makes Postfix wait. A panel's update runs ALTER TABLE, which waits for every
// transaction that has read the table, and all lookups wait behind it. So the scenario keeps altering the table of mailboxes during the first
// fill of the copies, and times the lookups of a plain Postfix meanwhile.

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"postraft/cmd/internal/kit"
)

// alterPause is the time between two ALTER TABLE statements.
const alterPause = 300 * time.Millisecond

// alterDuringFill compares Postfix's slowest lookup during a first fill with that on a server without any agent.
func alterDuringFill(b *bench) {
	if !b.canRunPanel() {
		return
	}
	panel := b.startPanel("alter", b.mailboxes)
	b.writeMainCF("")
	panel.writeFiles(b)

	// Postfix waits if its files are less than a second old, which must not count as a slow lookup.
	kit.Must(b, b.lookUpMailbox(panel))

	b.row(fmt.Sprint(b.mailboxes, " mailboxes"), "slowest lookup", "longer than without an agent")
	without := b.slowestLookupDuring(panel, func() { b.sleep(10 * alterPause) })
	b.row("without an agent", without.Round(time.Millisecond))

	// The agent takes its own files, so that the lookups never meet one that is being written.
	agents := b.startAgents(1)
	slowest := b.slowestLookupDuring(panel, func() { b.fillCopies(panel.withOtherFiles("agent"), agents) })
	b.row("during the first fill", slowest.Round(time.Millisecond), (slowest - without).Round(time.Millisecond))
}

// slowestLookupDuring does some work while the table of mailboxes is altered and looked up, and returns the time of the slowest lookup.
func (b *bench) slowestLookupDuring(panel *panelDatabase, work func()) time.Duration {
	var slowest time.Duration
	lookUp := func() error {
		start := time.Now()
		err := b.lookUpMailbox(panel)
		slowest = max(slowest, time.Since(start))
		return err
	}
	alter := func() error {
		b.sleep(alterPause)
		_, err := querySQL(panel.socket, fmt.Sprintf("ALTER TABLE mail.mailbox COMMENT = '%d'", time.Now().UnixNano()))
		return err
	}

	ctx, cancel := context.WithCancel(context.Background())
	var lookupErr, alterErr error
	var running sync.WaitGroup
	running.Go(func() { lookupErr = repeatUntil(ctx, lookUp) })
	running.Go(func() { alterErr = repeatUntil(ctx, alter) })
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop() // The work may end the scenario.
	work()
	stop()
	kit.Must(b, errors.Join(lookupErr, alterErr))
	return slowest
}

func (b *bench) lookUpMailbox(panel *panelDatabase) error {
	return b.command("postmap", "-c", b.dir, "-q", "box1@d1.example", panel.table("mailboxes"))
}

// repeatUntil calls step until it fails, or until ctx ends.
func repeatUntil(ctx context.Context, step func() error) error {
	for ctx.Err() == nil {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
