package originals

// This file generates histories, and judges them by two rules:
//
//  1. Each key that an edit has changed ends with that change or a later one, unless "postraft merge" names it. No other key changes.
//  2. With only small edits, and copies to all relays, nothing stays held, and the raft table equals the files.
//
// A program that held every version would satisfy the first rule alone. The model imitates no decision of the product: it learns from the
// reports which versions are held, and which keys are left out.
//
// A round ends when all agents have finished their merges. In one round, people change the raft tables, and in the next the files, with the
// steps of steps_test.go. While the files change, one agent may be killed or may have a full disk.

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A scenario says how large a site is.
type scenario struct {
	relayCount int
	tableCount int
	kinds      []string
	rounds     int // those in which the files change
	isLong     bool
}

// TestHistories ensures that generated histories obey the rules. HISTORY_SEED selects other ones.
func TestHistories(t *testing.T) {
	t.Parallel()
	firstSeed, err := strconv.ParseUint(cmp.Or(os.Getenv("HISTORY_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	indexed := []string{"hash", "lmdb", "aliases"}
	for i, config := range []scenario{
		{relayCount: 2, tableCount: 12, kinds: indexed, rounds: 12},
		{relayCount: 3, tableCount: 18, kinds: indexed, rounds: 24, isLong: true},
		{relayCount: 2, tableCount: 16, kinds: []string{"cidr", "texthash", "cidr"}, rounds: 8, isLong: true}, // A text takes time to settle.
	} {
		seed := firstSeed + uint64(i)
		t.Run(fmt.Sprintf("seed %d on %d relays", seed, config.relayCount), func(t *testing.T) {
			if config.isLong {
				testkit.Long(t)
			}
			t.Parallel()
			newSite(t, seed, config).run(config.rounds)
		})
	}
}

// A site is a cluster of relays that have the same tables.
type site struct {
	t         *testing.T
	random    *rand.Rand
	relays    []*relay
	histories []*history
}

// A history is the life of one raft table, and of its files on each relay.
type history struct {
	onRelays []*followedFile
	random   *rand.Rand
	isCalm   bool     // it takes only the steps of rule 2
	log      []string // the steps so far

	lastNumber int       // makes each new key and value unique
	versions   []entries // all that any relay has had, oldest first
	indexes    []uint64  // of the versions that the raft table has had, oldest first

	inRaft    entries // the raft table at the end of the last round
	isChanged bool    // it has changed in that round

	// allowed has the values that this round has given to some keys. There are several if the order of two changes is unknown, because a hold
	// may end at any moment. "" is a deletion.
	allowed map[string][]string
}

// A followedFile is the file of a history on one relay.
type followedFile struct {
	*files
	accepted entries          // the last version that was not held
	previous entries          // the version at the end of the last round
	held     *api.HeldVersion // in the last report
	leftOut  []string         // the keys that the reports of this round have named
}

func newSite(t *testing.T, seed uint64, config scenario) *site {
	s := &site{t: t, random: rand.New(rand.NewPCG(seed, 0)), relays: newRelays(t, config.relayCount)}
	for i := range config.tableCount {
		k := kindNamed(config.kinds[i%len(config.kinds)])
		h := &history{
			random:     rand.New(rand.NewPCG(s.random.Uint64(), 0)), // A history that takes another course does not affect the others.
			isCalm:     i%4 == 0,
			lastNumber: minLines + 2,
		}
		h.versions = []entries{k.numbered(h.lastNumber)}
		for _, r := range s.relays {
			f := &followedFile{files: r.addTable(k, h.versions[0])}
			h.letTextDiffer(f)
			f.accepted = f.version()
			f.previous = f.version()
			h.onRelays = append(h.onRelays, f)
		}
		s.histories = append(s.histories, h)
	}
	migrate(s.relays)
	for _, h := range s.histories {
		h.inRaft = h.onRelays[0].accepted
		h.allowed = map[string][]string{}
	}
	s.finishRound()
	return s
}

func (s *site) run(rounds int) {
	last := s.relays[len(s.relays)-1]
	for round := 0; round < rounds && !s.t.Failed(); round++ {
		s.changeTables()
		s.finishRound()
		victim := pick(s.random, s.relays)
		switch round % 6 {
		case 1: // The agent finds the edits when it starts.
			victim.Agent.Kill()
			s.changeFiles()
			victim.Agent.Start()
			awaitAgents(s.relays)
		case 3: // The agent is merging the last of the edits.
			s.changeFiles()
			victim.Agent.Kill()
			victim.Agent.Start()
			awaitAgents(s.relays)
		case 5:
			free := last.editOnFullDisk(s.changeFiles)
			free()
		default:
			s.changeFiles()
		}
		s.finishRound()
		s.checkCalmHistories()
	}
	if !s.t.Failed() {
		s.revert()
	}
}

func pick[T any](random *rand.Rand, items []T) T {
	return items[random.IntN(len(items))]
}

func (s *site) changeTables() {
	for _, h := range s.histories {
		h.maybeChangeTable()
	}
}

func (s *site) changeFiles() {
	for _, h := range s.histories {
		h.changeFiles()
	}
}

// finishRound waits for the merges, and checks rule 1. The end of a hold on one relay can end another, so the raft tables count only if they
// were read between two equal sets of reports.
func (s *site) finishRound() {
	s.readReports()
	for {
		found := map[*history]entries{}
		for _, h := range s.histories {
			found[h] = h.onRelays[0].raftTable()
		}
		if hasChanged := s.readReports(); hasChanged {
			continue
		}
		for _, h := range s.histories {
			h.check(found[h])
		}
		return
	}
}

// readReports does what "postraft merge" does on each relay. It reports whether a hold has begun or ended.
func (s *site) readReports() (hasChanged bool) {
	for i, r := range s.relays {
		reports := r.mergeFiles(api.MergeRequest{IsShown: true})
		for _, h := range s.histories {
			f := h.onRelays[i]
			report := reports[slices.IndexFunc(reports, func(report api.FileMerge) bool { return report.Table == f.table })]
			hasChanged = hasChanged || (f.held == nil) != (report.Held == nil)
			f.noteReport(report)
		}
	}
	return hasChanged
}

func (f *followedFile) noteReport(report api.FileMerge) {
	f.held = report.Held
	for _, left := range report.LeftOut.Keys {
		f.leftOut = append(f.leftOut, left.Key)
	}
}

// check applies rule 1 to the raft table at the end of a round, and begins the next round.
func (h *history) check(found entries) {
	tolerated := map[string][]string{}
	for _, f := range h.onRelays {
		h.expectEdits(f, tolerated)
	}
	keys := slices.Concat(differingKeys(h.inRaft, found), slices.Collect(maps.Keys(h.allowed)))
	for _, key := range keys {
		want, hasStep := h.allowed[key]
		if !hasStep {
			want = []string{h.inRaft[key]}
		}
		if want = slices.Concat(want, tolerated[key]); !slices.Contains(want, found[key]) {
			h.failf("%s is %q, want one of %q", key, found[key], want)
		}
	}

	for _, f := range h.onRelays {
		if h.isCalm && len(f.leftOut) > 0 {
			h.failf("%s has left out %q", f.relay.Agent.Name, f.leftOut)
		}
		if f.held != nil || len(f.leftOut) > 0 {
			h.logf("%s holds %+v, and has left out %q", f.relay.Agent.Name, f.held, f.leftOut)
		}
		f.previous = f.version()
		f.leftOut = nil
	}
	h.logf("the raft table is %v", found)
	h.isChanged = !maps.Equal(h.inRaft, found)
	h.inRaft = found
	h.allowed = map[string][]string{}
}

// expectEdits adds the edits of one file to the values that the keys must have, or to those that they may have.
func (h *history) expectEdits(f *followedFile, tolerated map[string][]string) {
	// The hold of the previous version may have ended just before the next one came.
	version := f.version()
	for _, key := range differingKeys(f.accepted, f.previous) {
		tolerated[key] = append(tolerated[key], f.previous[key], version[key])
	}
	if f.held != nil {
		return
	}
	for _, key := range differingKeys(f.accepted, version) {
		if slices.Contains(f.leftOut, key) {
			continue
		}
		h.allowed[key] = append(h.allowed[key], version[key])
	}
	f.accepted = version
}

// checkCalmHistories checks rule 2.
func (s *site) checkCalmHistories() {
	isWaiting := func(h *history) bool { return h.isCalm && h.hasHold() }
	testkit.Eventually(s.t, "the end of all holds after small edits", func() error {
		i := slices.IndexFunc(s.histories, isWaiting)
		if i < 0 {
			return nil
		}
		s.finishRound() // A revert is merged once the relays have heard of each other's files.
		return fmt.Errorf("a version is still held:\n%s", strings.Join(s.histories[i].log, "\n"))
	})
	for _, h := range s.histories {
		if h.isCalm && !maps.Equal(h.inRaft, h.onRelays[0].version()) {
			h.failf("the raft table differs from the files")
		}
	}
}

func (h *history) hasHold() bool {
	return slices.ContainsFunc(h.onRelays, func(f *followedFile) bool { return f.held != nil })
}

// revert lets each relay read its files again. A revert of a file that waits for a relay would be merged when that relay leaves, so the
// operator first decides about those.
func (s *site) revert() {
	for _, h := range s.histories {
		for _, f := range h.onRelays {
			if f.held != nil && f.held.Reason == api.HeldRevert {
				discard(h, f)
			}
		}
	}
	s.finishRound()

	for i, r := range slices.Backward(s.relays) {
		r.KillAdopt(1+s.random.IntN(4), "--leave") // A run with fewer stages ends by itself.
		r.Adopt("--leave")
		for _, h := range s.histories {
			f := h.onRelays[i]
			if found := f.raftTable(); !maps.Equal(found, h.inRaft) {
				h.failf("the way back of %s has changed the raft table to %v", r.Agent.Name, found)
			}
			if err := f.checkReverted(f.accepted, h.inRaft); err != nil {
				h.failf("on %s: %v", r.Agent.Name, err)
			}
		}
	}
}

func (h *history) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

// failf fails the test with the whole history.
func (h *history) failf(format string, args ...any) {
	f := h.onRelays[0]
	f.t.Helper()
	f.t.Errorf("table %s: %s\n\t%s", f.table, fmt.Sprintf(format, args...), strings.Join(h.log, "\n\t"))
}
