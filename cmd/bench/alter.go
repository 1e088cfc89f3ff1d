package main

// The scenario alter shows whether the reader of fallback copies makes Postfix wait. A panel's update runs ALTER TABLE, which waits for every
// transaction that has read the table, and all lookups wait behind it. So the scenario keeps altering the table of mailboxes during the first
// fill of the copies, and times the lookups of a plain Postfix meanwhile.

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// alterPause is the time between two ALTER TABLE statements.
const alterPause = 300 * time.Millisecond

// alterDuringFill compares Postfix's slowest lookup during a first fill with that on a server without any agent.
func alterDuringFill(b *bench) error {
	if !hasMariaDB() || os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server and postfix-mysql")
		return nil
	}
	panel, err := b.startPanel("alter", b.mailboxes)
	if err != nil {
		return err
	}
	b.writeMainCF("")
	if err := panel.writeFiles(); err != nil {
		return err
	}

	// Postfix waits if its files are less than a second old, which must not count as a slow lookup.
	if err := b.lookUpMailbox(panel); err != nil {
		return err
	}

	b.row(fmt.Sprint(b.mailboxes, " mailboxes"), "slowest lookup", "longer than without an agent")
	without, err := b.slowestLookupDuring(panel, func() error {
		b.sleep(10 * alterPause)
		return nil
	})
	if err != nil {
		return err
	}
	b.row("without an agent", without.Round(time.Millisecond))

	if err := b.printSlowestLookupOfFill("this version", b.bin, panel, without); err != nil {
		return err
	}
	if !b.hasLastRelease() {
		return nil
	}
	return b.printSlowestLookupOfFill("the last release", b.releaseBin, panel, without)
}

// printSlowestLookupOfFill fills the copies of a panel with the programs in the directory bin, and prints a row.
func (b *bench) printSlowestLookupOfFill(name, bin string, panel *panelDatabase, without time.Duration) error {
	version, err := b.withPrograms(fmt.Sprint("fill", len(b.cleanups)), bin)
	if err != nil {
		return err
	}
	agents, err := version.startAgents(1)
	if err != nil {
		return err
	}
	defer stopAll(agents)

	// The agent takes its own files, so that the lookups never meet one that is being written.
	slowest, err := b.slowestLookupDuring(panel, func() error {
		return version.fillCopies(panel.withOtherFiles("agent"), agents)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	b.row(name, slowest.Round(time.Millisecond), (slowest - without).Round(time.Millisecond))
	return nil
}

// slowestLookupDuring does some work while the table of mailboxes is altered and looked up, and returns the time of the slowest lookup.
func (b *bench) slowestLookupDuring(panel *panelDatabase, work func() error) (time.Duration, error) {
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

	doneCh := make(chan struct{})
	var lookupErr, alterErr error
	var running sync.WaitGroup
	running.Go(func() { lookupErr = repeatUntil(doneCh, lookUp) })
	running.Go(func() { alterErr = repeatUntil(doneCh, alter) })
	workErr := work()
	close(doneCh)
	running.Wait()
	return slowest, errors.Join(workErr, lookupErr, alterErr)
}

func (b *bench) lookUpMailbox(panel *panelDatabase) error {
	return b.command("postmap", "-c", b.dir, "-q", "box1@d1.example", panel.table("mailboxes"))
}

// repeatUntil calls step until it fails, or until a channel is closed.
func repeatUntil(doneCh <-chan struct{}, step func() error) error {
	for {
		select {
		case <-doneCh:
			return nil
		default:
		}
		if err := step(); err != nil {
			return err
		}
	}
}
