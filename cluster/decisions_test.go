package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"postraft/cluster/peer"
	"postraft/dict"
)

// TestView_Check ensures that lookups are answered from current tables, or while no better ones will come.
func TestView_Check(t *testing.T) {
	// A story has a letter for each event. L: a second with a leader. a: a second alone. z: the process is stopped for three
	// seconds. s: the node learns that it was suspended. p: a proof whose entries the tables have. o: such a proof, two seconds
	// old. b: a proof for an entry that the tables lack. A: the tables get that entry.
	for _, c := range []struct {
		name   string
		tables tablesState
		story  string
		want   error
	}{
		{"current", tablesReceived, "LpLLL", nil},
		{"the proof has become old", tablesReceived, "LpLLLL", errBehind},
		{"no proof since the start", tablesReceived, "LLLLLLL", errBehind},
		{"proved entries are not applied", tablesReceived, "LbL", errBehind},
		{"they are applied in time", tablesReceived, "LbLA", nil},
		{"they are applied too late", tablesReceived, "LbLLLLA", errBehind},
		{"a newer proof leaves the older one valid", tablesReceived, "LpLbL", nil},
		{"the leader went while the tables were current", tablesReceived, "LpLaaaa", nil},
		{"and comes back", tablesReceived, "LpLaaaaL", errBehind},
		{"the leader went while the node was behind", tablesReceived, "LpLLLLLaaaa", errBehind},
		{"and nobody was heard for long", tablesReceived, "LpLLLLLaaaaa", nil},
		{"alone since a start", tablesReceived, "aaaa", errBehind},
		{"alone for long since a start", tablesReceived, "aaaaa", nil},
		{"stopped, before the next tick", tablesReceived, "Lpz", errBehind},
		{"stopped, and no leader yet", tablesReceived, "LpLza", errBehind},
		{"stopped, and a proof from before", tablesReceived, "LpLzLo", errBehind},
		{"stopped, and a new proof", tablesReceived, "LpLzLp", nil},
		{"suspended", tablesReceived, "LpLs", errBehind},
		{"a new node alone", tablesIncomplete, "aaaaaaa", errNeverReady},
		{"a new node that has caught up", tablesIncomplete, "LpL", nil},
		{"wrong tables", tablesWrong, "LpL", errWrongTables},
	} {
		v, now := newView(c.tables, 4*time.Second), moment{}
		for _, event := range c.story {
			switch event {
			case 'L', 'a':
				for range time.Second / tickInterval {
					now.clock, now.hearsLeader = now.clock+tickInterval, event == 'L'
					v = v.afterTick(now)
				}
			case 'z':
				now.clock += 3 * time.Second
			case 's':
				v = v.afterStandstill(now)
			case 'p':
				v = v.afterProof(proof{now.clock, now.applied})
			case 'o':
				v = v.afterProof(proof{now.clock - 2*time.Second, now.applied})
			case 'b':
				v = v.afterProof(proof{now.clock, now.applied + 1})
			case 'A':
				now.applied++
			}
		}
		if err := v.check(now); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// TestWrite_States ensures that a caller is told that nothing has happened only if its write is certainly in no log.
func TestWrite_States(t *testing.T) {
	for _, c := range []struct {
		err      error
		repeated bool
		state    writeState
		told     error
	}{
		{nil, false, writeDone, nil},
		{nil, true, writeDone, nil},
		{errNotLeader, false, writeWaiting, ErrNoLeader},
		{errNotLeader, true, writeSent, dict.ErrUnknownOutcome},
		{peer.ErrRefused, false, writeRefused, ErrRefused},
		{peer.ErrRefused, true, writeSent, dict.ErrUnknownOutcome},
		{peer.ErrUnknown, false, writeSent, dict.ErrUnknownOutcome},
		{context.DeadlineExceeded, false, writeSent, dict.ErrUnknownOutcome},
	} {
		o := outcome{state: stateAfter(c.err, c.repeated), cause: c.err}
		if o.state != c.state || errors.Is(o.err(), dict.ErrRetry) == (c.err == nil) {
			t.Errorf("%v, repeated %v: state %d and error %v, want state %d", c.err, c.repeated, o.state, o.err(), c.state)
		}
		for _, told := range []error{ErrNoLeader, ErrRefused, dict.ErrUnknownOutcome} {
			if errors.Is(o.err(), told) != (told == c.told) {
				t.Errorf("%v, repeated %v: the caller gets %q, want only %q", c.err, c.repeated, o.err(), c.told)
			}
		}
	}
}
