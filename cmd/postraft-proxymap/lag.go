package main

// No sync reaches a front end on standby, so its copies of SQL and LDAP tables fall behind while their servers work. Package copylag
// notices that. This file keeps its findings in the agent's file, so that they pass from the agent to the standby, from one front end to
// the next at a reload of Postfix, and back to the agent. It also puts them into the outage record, for "postraft status".

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"postraft/proxy/copylag"
	"postraft/proxy/master"
)

// lagSaveInterval is the time between two saves. A crash of the front end loses at most that much evidence.
const lagSaveInterval = time.Second

// A lagRecorder stores which copies are behind.
type lagRecorder struct {
	tracker *copylag.Tracker
	file    *os.File // nil if the findings are kept in memory only
	outage  *master.OutageRecord
	tables  []string // the raft tables that answer while a server is down, sorted
}

// openLagFile opens the agent's file while the process is still root. It returns nil if that fails.
func (s *service) openLagFile() *os.File {
	file, err := master.OpenDataFile(s.dataDir(), copylag.FileName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // An agent without databases has no such file.
		s.warnOfLagFile(err)
	}
	return file
}

func (s *service) warnOfLagFile(err error) {
	s.warn("a copy of an SQL or LDAP table may answer although it is behind its server: " + err.Error())
}

// load sets the tables of the standby, and reads what the agent and earlier front ends have found out about them.
func (r *lagRecorder) load(tables []string) error {
	r.tables = tables
	if r.file == nil {
		return nil
	}
	return r.tracker.Load(r.file)
}

// start saves the findings in the background, and calls warn for the first error. stop saves them once more, and waits for that.
func (r *lagRecorder) start(warn func(error)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if len(r.tables) > 0 {
		running.Go(func() { r.run(ctx, warn) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *lagRecorder) run(ctx context.Context, warn func(error)) {
	hasWarned := false
	for isLast := false; !isLast; {
		select {
		case <-r.tracker.FellBehind():
		case <-time.After(lagSaveInterval):
		case <-ctx.Done():
			isLast = true
		}
		if err := r.save(); err != nil && !hasWarned {
			warn(err)
			hasWarned = true
		}
	}
}

func (r *lagRecorder) save() error {
	if r.file != nil {
		if err := r.tracker.Save(r.file); err != nil {
			return err
		}
	}
	behind := r.describeBehind()
	if behind == r.outage.Behind {
		return nil
	}
	r.outage.Behind = behind
	return r.outage.Save()
}

// describeBehind returns a text for master.Outage.Behind.
func (r *lagRecorder) describeBehind() string {
	var behind []string
	for _, table := range r.tables {
		if r.tracker.Record(table).IsBehind() {
			behind = append(behind, table)
		}
	}
	if len(behind) == 0 {
		return ""
	}
	text := fmt.Sprintf("%s (%s)", behind[0], r.tracker.Record(behind[0]).DescribeLastSync())
	if len(behind) > 1 {
		text += fmt.Sprintf(" and %d more", len(behind)-1)
	}
	return text
}

func (r *lagRecorder) close() {
	if r.file != nil {
		r.file.Close()
	}
	r.outage.Close()
}
