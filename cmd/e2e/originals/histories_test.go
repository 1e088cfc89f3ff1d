package originals

// This file generates the histories. A run of "postraft adopt" takes much longer than any other step, so one site has many tables, each with
// a history of its own, and they share these runs:
//
//  1. Each table takes a few steps, which may leave an old difference. The relays are then migrated.
//  2. In each round, each table takes a few more steps on one relay, and adopt runs there, with or without --repair.
//  3. The first relay gets a second Postfix instance, and the last merge runs for that.
//  4. Each table takes its last steps, and the relays are reverted.
//
// The agent examines the files after each step, so its periodic check changes nothing, and a seed always has the same result.

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/testkit"
)

// stepsPerPhase limits the steps that a table takes between two runs of adopt.
const stepsPerPhase = 3

// A scenario says how large and how rough a site is.
type scenario struct {
	scripts  []script // need one relay and two rounds
	tables   int      // the number of random histories
	size     int      // the number of relays
	rounds   int
	hasKills bool // agents and runs of adopt are killed
}

// TestHistories ensures that generated histories obey the rules in rules_test.go. HISTORY_SEED selects other ones.
func TestHistories(t *testing.T) {
	kit.NeedPostfix(t)
	firstSeed, err := strconv.ParseUint(cmp.Or(os.Getenv("HISTORY_SEED"), "1"), 10, 64)
	kit.Must(t, err)

	// The cost of a run grows faster than its number of tables, so the short test has two small sites.
	scenarios := []scenario{
		{scripts: scripts(), tables: 9, size: 1, rounds: 2},
		{tables: 18, size: 1, rounds: 2},
	}
	for range 4 {
		scenarios = append(scenarios, scenario{tables: 24, size: 2, rounds: 8, hasKills: true})
	}
	for i, config := range scenarios {
		seed := firstSeed + uint64(i)
		t.Run(fmt.Sprintf("seed %d on %d relays", seed, config.size), func(t *testing.T) {
			if config.hasKills {
				testkit.Long(t)
			}
			t.Parallel()
			newSite(t, seed, config).run()
		})
	}
}

// A site is a cluster of relays that have the same tables.
type site struct {
	scenario
	t      *testing.T
	random *rand.Rand
	relays []*relay
	phase  phase
}

// newSite returns a site whose agents are running. No relay is migrated, and all have equal files.
func newSite(t *testing.T, seed uint64, config scenario) *site {
	s := &site{scenario: config, t: t, random: rand.New(rand.NewPCG(seed, 0))}
	for _, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: config.size, Program: kit.Program(t, "postraft")}) {
		s.relays = append(s.relays, newRelay(t, agent))
	}
	for i := range config.tables {
		s.addHistory(kinds()[i%len(kinds())], nil)
	}
	for _, scripted := range config.scripts {
		i := slices.IndexFunc(kinds(), func(k kind) bool { return k.name == scripted.kind })
		s.addHistory(kinds()[i], scripted.steps)
	}
	for _, r := range s.relays {
		r.configure()
		r.agent.Start()
	}
	return s
}

// addHistory gives each relay the files of a new table, which has up to five entries.
func (s *site) addHistory(k kind, script map[phase][]string) {
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0)) // A history that takes another course does not affect the others.
	h := &history{
		table:       fmt.Sprintf("%s%02d", k.name, len(s.relays[0].originals)),
		hasRules:    k.tableType == "cidr",
		script:      script,
		random:      random,
		wasImported: map[string]bool{},
	}
	content := entries{}
	for _, r := range s.relays {
		o := &original{history: h, relay: r}
		o.files = &files{
			kind:        k,
			t:           s.t,
			path:        r.postfix.Path("tables/" + h.table),
			toolsConfig: r.postfix.Path("tables"),
			clock:       time.Now().Add(-time.Hour),
		}
		if len(content) == 0 {
			for range 1 + random.IntN(5) {
				content[o.newKey()] = o.newValue()
			}
		}
		o.writeText(content)
		kit.Must(s.t, os.Chmod(o.path, k.mode))
		if k.builder != "" {
			o.build()
		}
		o.note("create")
		r.originals = append(r.originals, o)
	}
}

func (s *site) run() {
	s.awaitAgents()
	for i, r := range s.relays {
		s.takeSteps(r)
		if i == 0 {
			r.migrate()
		} else {
			r.migrate("--keep")
		}
		for _, o := range r.originals {
			o.noteMigration()
		}
	}

	for round := range s.rounds {
		r := s.relays[s.random.IntN(len(s.relays))]
		s.takeSteps(r)
		if s.hasKills && s.random.IntN(4) == 0 {
			r.agent.Kill()
			r.agent.Start()
			s.awaitAgents()
		}
		if round%3 == 1 {
			s.repair(r)
		} else {
			s.merge(r)
		}
	}

	first := s.relays[0]
	copiedInstance := first.copyInstance()
	s.takeSteps(first)
	s.merge(first, "--config-dir", copiedInstance)
	for _, r := range slices.Backward(s.relays) {
		s.takeSteps(r)
		s.revert(r)
	}
	first.checkMirrorsKept(copiedInstance)
}

func (s *site) awaitAgents() {
	for _, r := range s.relays {
		r.agent.AwaitReady(len(s.relays))
	}
}

// takeSteps lets each table of a relay take the steps of the next phase.
func (s *site) takeSteps(r *relay) {
	for number := range stepsPerPhase {
		for _, o := range r.originals {
			if o.script == nil {
				o.takeRandomStep()
			} else if names := o.script[s.phase]; number < len(names) {
				o.takeNamedStep(names[number])
			}
		}
		if r.originals[0].isMigrated {
			s.observeStatus(r)
		}
	}
	s.phase++
}

// observeStatus checks the warnings of a relay. A file without a warning needs no merge, because the raft table has its edits already.
func (s *site) observeStatus(r *relay) {
	warnings := r.fileWarnings()
	for _, o := range r.originals {
		o.checkReported(warnings)
		if _, isReported := warnings[o.table]; !isReported {
			o.noteMerge()
		}
	}
}

// adopt runs adopt on a relay, and sometimes kills a first attempt. The output of that attempt is lost.
func (s *site) adopt(r *relay, flags ...string) (output string, wasKilled bool) {
	wasKilled = s.hasKills && s.random.IntN(3) == 0
	if wasKilled {
		r.killAdopt(1+s.random.IntN(4), flags...)
	}
	return r.adopt(flags...), wasKilled
}

// merge runs adopt as a playbook does.
func (s *site) merge(r *relay, flags ...string) {
	output, wasKilled := s.adopt(r, flags...)
	for _, o := range r.originals {
		after := r.raftTable(o.history)
		o.checkOnlyChangesMerged(after)
		o.checkEditsMerged(after)
		if !wasKilled && !maps.Equal(o.inRaft, after) {
			o.checkUndoPrinted(output)
		}
		o.observeRaftTable(r)
		o.noteMerge()
		o.note("adopt")
	}
}

// repair runs the command that the status advises.
func (s *site) repair(r *relay) {
	warningsBefore := r.fileWarnings()
	output := r.adopt("--repair")
	warningsAfter := r.fileWarnings()
	for _, o := range r.originals {
		after := r.raftTable(o.history)
		if len(o.oldKeys) == 0 { // Together with an old difference, an ordinary edit may look like a replaced file.
			o.checkEditsMerged(after)
		}
		o.checkRepairApplied(after)
		o.checkWarningEnded(warningsBefore, warningsAfter, output)
		if !maps.Equal(o.inRaft, after) {
			o.checkUndoPrinted(output)
		}
		o.observeRaftTable(r)
		o.noteMerge()
		o.note("adopt --repair")
	}
}

// revert migrates a relay back to its original files.
func (s *site) revert(r *relay) {
	before := map[*original]map[string]fs.FileInfo{}
	for _, o := range r.originals {
		before[o] = o.statFiles()
	}
	s.adopt(r, "--leave")
	for _, o := range r.originals {
		o.note("adopt --leave")
		o.checkNotMoreReadable(before[o])
		o.checkTextBuildsTable()
	}
}
