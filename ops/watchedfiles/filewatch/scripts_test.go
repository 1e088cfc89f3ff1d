package filewatch

// The tests in this file rewrite a published table in the ways that scripts do. The files, postmap(1) and the node are real, and the clock
// is simulated. The kernel's notifications do not work on that clock, so the test sends them itself.

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/source/filestate"
	"postraft/proxy/postcmd"
)

// The longest pauses that a script may make, while its file has most of the entries and while it lacks them.
const (
	shortPause = 4900 * time.Millisecond
	longPause  = 59 * time.Second
)

// A scriptedTable is a table of Postfix with a running Watcher. Its recipients are numbered.
type scriptedTable struct {
	*site
	name       dict.Name
	random     *rand.Rand
	replacedCh chan fs.FileInfo

	mu        sync.Mutex // guards the fields below
	protected []int      // the recipients that the raft table must have after every poll
	script    string     // the name of the running script
}

// startScriptedTable returns a table whose recipients have been published.
func startScriptedTable(t *testing.T, tableType, configDir string, seed uint64, recipients []int) *scriptedTable {
	s := &scriptedTable{
		site:       newSites(t)(t, "recipients"),
		random:     rand.New(rand.NewPCG(seed, 0)),
		replacedCh: make(chan fs.FileInfo),
	}
	s.name = dict.Name{Type: tableType, Map: s.Path}
	s.Table = "recipients"
	s.ConfigDir = configDir
	if dict.IsPattern(tableType) {
		s.Type = tableType
	} else if tableType != "texthash" {
		s.Path = s.name.String()
	}
	s.BeforePoll = func(context.Context) filestate.Poll { return filestate.Poll{IsPublished: true, ListsRecipients: true} }
	s.AfterPoll = func(filestate.Report) { s.checkProtected() }

	var running sync.WaitGroup
	running.Go(func() { s.watch(t.Context(), s.replacedCh) })
	t.Cleanup(running.Wait)
	time.Sleep(time.Microsecond) // A script never acts at the very time of a poll.
	s.renameIntoPlace(recipients)
	s.finish(recipients)
	return s
}

// isAccepted reports whether the other relays find a recipient in the raft table.
func (s *scriptedTable) isAccepted(recipient int) bool {
	_, found, err := s.node.FSM().State().LookupFlags(s.Table, fmt.Appendf(nil, "user%d@example.com", recipient), 0)
	return found && err == nil
}

func (s *scriptedTable) protect(script string, recipients []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script = script
	s.protected = recipients
}

func (s *scriptedTable) checkProtected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, recipient := range s.protected {
		if !s.isAccepted(recipient) {
			s.t.Errorf("%s: the raft table has lost recipient %d", s.script, recipient)
			s.protected = nil // One message is enough.
			return
		}
	}
}

func (s *scriptedTable) linesOf(recipients []int) string {
	format := "user%d@example.com OK\n"
	if dict.IsPattern(s.name.Type) {
		format = "/^user%d@example\\.com$/ OK\n"
	}
	var text strings.Builder
	for _, recipient := range recipients {
		fmt.Fprintf(&text, format, recipient)
	}
	return text.String()
}

// stamp gives a file the simulated time. On the real clock, two versions could get the same one.
func (s *scriptedTable) stamp(path string) {
	if err := os.Chtimes(path, time.Now(), time.Now()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *scriptedTable) writeInPlace(flags int, recipients []int) {
	writeFile(s.t, s.name.Map, flags, s.linesOf(recipients))
	s.stamp(s.name.Map)
}

func (s *scriptedTable) renameIntoPlace(recipients []int) {
	replaceFile(s.t, s.name.Map, s.linesOf(recipients))
	s.stamp(s.name.Map)
	if !s.isDatabase() {
		s.notify()
	}
}

// notify does what notifyOfReplacements does after a change.
func (s *scriptedTable) notify() {
	info, err := os.Stat(dbfile.FileOf(s.Path))
	if err != nil {
		s.t.Fatal(err)
	}
	time.Sleep(settleTime)
	s.replacedCh <- info
}

// pause waits for a random time up to the limit, and often for nearly all of it.
func (s *scriptedTable) pause(limit time.Duration) {
	limit -= settleTime // That much has passed since a rename.
	time.Sleep(min(limit, time.Duration(1+s.random.Int64N(2*int64(limit)))))
}

// finish runs postmap(1) if the table needs that, and checks that the recipients are published in time.
func (s *scriptedTable) finish(recipients []int) {
	s.t.Helper()
	limit := 7 * time.Second
	if s.isDatabase() {
		limit = 2*time.Second - settleTime
		if stderr, err := postcmd.RunPostfix(s.t.Context(), s.ConfigDir, "postmap", nil, nil, s.Path); err != nil {
			s.t.Fatal(err, stderr)
		}
		s.stamp(dbfile.FileOf(s.Path))
		s.notify()
	}
	time.Sleep(limit)

	table, exists := s.node.FSM().State().Table(s.Table)
	isMissing := func(recipient int) bool { return !s.isAccepted(recipient) }
	if !exists || table.Len() != len(recipients) || slices.ContainsFunc(recipients, isMissing) || s.warning() != "" {
		s.t.Fatalf("%s: want %v; table: %s; warning: %s", s.script, recipients, s.content(), s.warning())
	}
}

// rewriteWithPauses is a script that writes the results of several slow queries into the file.
func (s *scriptedTable) rewriteWithPauses(before, after []int) {
	s.writeInPlace(os.O_TRUNC, nil)
	for written := 0; written < len(after); {
		if 2*written < len(before) {
			s.pause(longPause / 4) // Even several of these pauses, with only new recipients between them, stay within the limit.
		} else {
			s.pause(shortPause)
		}
		end := min(written+4+s.random.IntN(8), len(after))
		s.writeInPlace(os.O_APPEND, after[written:end])
		written = end
	}
}

// sedAndAppend is a script that updates one recipient after another, by deleting its line with "sed -i" and appending a new one.
func (s *scriptedTable) sedAndAppend(before, after []int) {
	inFile := slices.Clone(before)
	for _, updated := range after {
		inFile = slices.DeleteFunc(inFile, func(recipient int) bool { return recipient == updated })
		s.renameIntoPlace(inFile)
		s.pause(shortPause)
		s.writeInPlace(os.O_APPEND, []int{updated})
		inFile = append(inFile, updated)
	}
	s.renameIntoPlace(after)
}

// renameAndAppend is a script that renames the first few lines into place, and appends the others later.
func (s *scriptedTable) renameAndAppend(_, after []int) {
	const firstLines = 5
	s.renameIntoPlace(after[:firstLines])
	s.pause(longPause)
	s.writeInPlace(os.O_APPEND, after[firstLines:])
}

// failAndRepeat is a script that fails after a few lines, and so does not run postmap(1). Its next run succeeds.
func (s *scriptedTable) failAndRepeat(_, after []int) {
	s.writeInPlace(os.O_TRUNC, after[:1+s.random.IntN(10)])
	s.pause(longPause)
	if s.isDatabase() {
		time.Sleep(2 * longPause) // The text of a database may stay incomplete for any time.
	}
	if s.warning() != "" {
		s.t.Errorf("the pause has caused a warning: %s", s.warning())
	}
	s.writeInPlace(os.O_TRUNC, after)
}

// TestWatcher_NeverLosesARecipient runs each kind of script on each type of table. The invariants are:
//
//  1. A recipient who is in both the old and the finished file is in the raft table at all times.
//  2. A finished database is published within two seconds, and a finished text within seven.
func TestWatcher_NeverLosesARecipient(t *testing.T) {
	testkit.Slow(t)
	configDir := hosttest.PostfixConfig(t, "", "")
	for i, tableType := range []string{"hash", "btree", "lmdb", "cdb", "texthash", "regexp", "pcre"} {
		for round := range testkit.Size(1, 10) {
			seed := uint64(100*round + i)
			t.Run(fmt.Sprintf("%s-seed-%d", tableType, seed), func(t *testing.T) {
				if tableType != "hash" && tableType != "texthash" {
					testkit.Long(t)
				}
				testkit.Simulate(t, func(t *testing.T) { runScripts(t, tableType, configDir, seed) })
			})
		}
	}
}

func runScripts(t *testing.T, tableType, configDir string, seed uint64) {
	var before []int
	for recipient := range 30 {
		before = append(before, recipient)
	}
	s := startScriptedTable(t, tableType, configDir, seed, before)
	scripts := []struct {
		name string
		run  func(before, after []int)
	}{
		{name: "in place with pauses", run: s.rewriteWithPauses},
		{name: "sed -i and appends", run: s.sedAndAppend},
		{name: "a rename", run: func(_, after []int) { s.renameIntoPlace(after) }},
		{name: "a rename and an append", run: s.renameAndAppend},
		{name: "a failure before postmap", run: s.failAndRepeat},
	}
	for _, i := range s.random.Perm(len(scripts)) {
		// Each script removes two recipients, adds two, and changes the order.
		staying := before[2:]
		after := slices.Concat(staying, []int{100 + i, 200 + i})
		s.random.Shuffle(len(after), func(a, b int) { after[a], after[b] = after[b], after[a] })

		s.protect(scripts[i].name, staying)
		scripts[i].run(before, after)
		s.finish(after)
		before = after
	}
}
