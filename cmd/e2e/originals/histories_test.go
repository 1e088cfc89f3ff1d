package originals

// These tests look for sequences of file operations that make "postraft adopt" lose or misapply an edit. A "history" is one sequence for
// one table, for example: add a line, migrate, run postmap, rename the text, revert. A relayTable models one table on one relay.
//
// A run of adopt is slow, so one cluster has many tables, each with its own history. A "phase" is the time between two runs, which all
// tables share. An "old difference" is a disagreement between a text and its database at the migration. The schedule is:
//
//  1. Each table takes a few steps, which may leave an old difference. The relays are then migrated.
//  2. In each round, each table takes a few more steps on one relay, and adopt runs there, with or without --repair.
//  3. The first relay gets a second Postfix instance, and the last merge runs for that.
//  4. Each table takes its last steps, and the relays are reverted.
//
// Some sites end after step 2 by handing their tables back to the files; see handback_test.go.
//
// The agent examines the files after each step, so its periodic check changes nothing. It merges nothing, because a group can write the
// directory of the files; agentmerge_test.go has the histories in which it does. But it still sets some edits aside, at a moment that
// depends on the speed of the machine. The rules allow for either order; see repeated_test.go and outdated_test.go.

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
	"postraft/dict/base/testkit"
)

// stepsPerPhase limits the steps that a table takes between two runs of adopt.
const stepsPerPhase = 3

// A scenario says how large and how rough a site is.
type scenario struct {
	scripts      []script // fixed histories, which need one relay, and two rounds unless they end with a hand-back
	randomTables int      // the number of tables with a random history
	mergedTables int      // the number of tables whose edits the agents merge, on a site without other tables
	relayCount   int
	rounds       int
	hasKills     bool // agents and runs of adopt are killed
	handsBack    bool // after the rounds, the first relay watches its files, and the histories end

	hasDeployments bool // "postraft apply" deploys some tables; see deployed_test.go
}

// TestHistories ensures that generated histories obey the rules in rules_test.go. HISTORY_SEED selects other ones.
func TestHistories(t *testing.T) {
	kit.NeedPostfix(t)

	// The cost of a run grows faster than its number of tables, so the short test has two small sites.
	scenarios := []scenario{
		{scripts: scripts(), randomTables: 9, relayCount: 1, rounds: 2},
		{randomTables: 18, relayCount: 1, rounds: 2},
	}
	for range 4 {
		scenarios = append(scenarios, scenario{randomTables: 24, relayCount: 2, rounds: 8, hasKills: true})
	}
	scenarios = append(scenarios,
		scenario{scripts: handBackScripts(), randomTables: 7, relayCount: 1, handsBack: true},
		scenario{randomTables: 28, relayCount: 2, rounds: 3, hasKills: true, handsBack: true},
		scenario{scripts: deploymentScripts(), randomTables: 7, relayCount: 1, rounds: 2, hasDeployments: true},
		scenario{randomTables: 24, relayCount: 2, rounds: 8, hasKills: true, hasDeployments: true},
	)
	for i, config := range scenarios {
		seed := firstSeed(t) + uint64(i)
		t.Run(fmt.Sprintf("seed %d on %d relays", seed, config.relayCount), func(t *testing.T) {
			if config.hasKills {
				testkit.Long(t)
			}
			t.Parallel()
			newSite(t, seed, config).run()
		})
	}
}

func firstSeed(t *testing.T) uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("HISTORY_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	return seed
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
	for _, agent := range kit.NewCluster(t, kit.ClusterConfig{Size: config.relayCount, Program: kit.Program(t, "postraft")}) {
		r := newRelay(t, agent)
		if config.mergedTables == 0 {
			kit.Must(t, os.Chmod(r.Path("tables"), 0o775))
		}
		s.relays = append(s.relays, r)
	}
	for i := range config.randomTables {
		s.addHistory(kinds()[i%len(kinds())], nil)
	}
	for i := range config.mergedTables {
		s.addHistory(mergedKinds()[i%len(mergedKinds())], nil)
	}
	for _, scripted := range config.scripts {
		i := slices.IndexFunc(kinds(), func(k kind) bool { return k.name == scripted.kind })
		s.addHistory(kinds()[i], scripted.steps)
	}
	for _, r := range s.relays {
		r.configure()
		r.Agent.Start()
	}
	return s
}

// addHistory gives each relay the files of a new table, which has up to five entries.
func (s *site) addHistory(k kind, script map[phase][]string) {
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0)) // A history that takes another course does not affect the others.
	h := &history{
		table:      fmt.Sprintf("%s%02d", k.name, len(s.relays[0].tables)),
		hasRules:   k.tableType == "cidr",
		script:     script,
		random:     random,
		isKnownKey: map[string]bool{},
		lastWriter: map[entry]writer{},

		mayBeDeployed: s.hasDeployments,
	}
	content := entries{}
	for _, r := range s.relays {
		rt := &relayTable{history: h, relay: r}
		rt.files = &files{
			kind:        k,
			t:           s.t,
			path:        r.Path("tables/" + h.table),
			toolsConfig: r.Path("tables"),
			clock:       time.Now().Add(-time.Hour),
		}
		if k.isHidden {
			rt.path = r.Path("tables/hidden/" + h.table)
		}
		if len(content) == 0 {
			for range 1 + random.IntN(5) {
				content[rt.newKey()] = rt.newValue()
			}
		}
		rt.writeText(content)
		kit.Must(s.t, os.Chmod(rt.path, k.mode))
		if k.builder != "" {
			rt.build()
		}
		rt.logStep("create")
		r.tables = append(r.tables, rt)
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
		for _, rt := range r.tables {
			rt.markMigrated()
		}
	}

	for round := range s.rounds {
		r := s.relays[s.random.IntN(len(s.relays))]
		s.takeSteps(r)
		if s.hasKills && s.random.IntN(4) == 0 {
			r.Agent.Kill()
			r.Agent.Start()
			s.awaitAgents()
		}
		if round%3 == 1 {
			s.repair(r)
		} else {
			s.merge(r)
		}
	}

	first := s.relays[0]
	if s.handsBack {
		s.takeSteps(first)
		s.handBack(first)
		return
	}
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
		r.Agent.AwaitReady(len(s.relays))
	}
}

// takeSteps lets each table of a relay take the steps of the next phase.
func (s *site) takeSteps(r *relay) {
	for number := range stepsPerPhase {
		for _, rt := range r.tables {
			rt.forgetRemovedEntries() // Another relay may have changed the raft table.
			if rt.script == nil {
				rt.takeRandomStep()
			} else if names := rt.script[s.phase]; number < len(names) {
				rt.takeNamedStep(names[number])
			}
		}
		if r.tables[0].isMigrated {
			s.observeStatus(r)
		}
	}
	s.phase++
}

// observeStatus checks the warnings of a relay. The model counts a file as merged if the agent does not warn about it.
func (s *site) observeStatus(r *relay) {
	warnings := r.fileWarnings()
	for _, rt := range r.tables {
		isEdited := rt.source() != nil && !maps.Equal(rt.source(), rt.lastMerged)
		rt.isWoken = rt.isWoken || isEdited || maps.Equal(rt.source(), rt.database)
		rt.forgetEndedConflicts()
		rt.forgetRemovedEntries()
		rt.markRepeatedEdits()
		rt.checkReported(warnings)
		rt.markSettled()
		if _, isReported := warnings[rt.table]; !isReported && !rt.isHidden {
			rt.markMerged()
		}
	}
}

// adopt runs adopt on a relay, and sometimes kills a first attempt. The output of that attempt is lost.
func (s *site) adopt(r *relay, flags ...string) (output string, wasKilled bool) {
	wasKilled = s.hasKills && s.random.IntN(3) == 0
	if wasKilled {
		r.KillAdopt(1+s.random.IntN(4), flags...) // A run with fewer stages ends by itself.
	}
	return r.adoptAsAdvised(flags...), wasKilled
}

// merge runs adopt as a playbook does.
func (s *site) merge(r *relay, flags ...string) {
	s.finishDeployedEdits(r)
	output, wasKilled := s.adopt(r, flags...)
	for _, rt := range r.tables {
		after := r.raftTable(rt.history)
		rt.checkOnlyChangesMerged(after)
		rt.checkEditsMerged(after)
		rt.checkConflictsPrinted(after, output)
		if !wasKilled && !maps.Equal(rt.inRaft, after) {
			rt.checkUndoPrinted(output)
		}
		rt.finishRun("adopt")
	}
	s.observeStatus(r)
	r.checkSecondRun(flags...)
}

// repair runs the command that the status advises.
func (s *site) repair(r *relay) {
	warningsBefore := r.fileWarnings()
	output := r.adoptAsAdvised("--repair")
	warningsAfter := r.fileWarnings()
	for _, rt := range r.tables {
		after := r.raftTable(rt.history)
		clear(rt.outdatedEdits)
		rt.checkEditsMerged(after)
		rt.checkRepairApplied(after)
		rt.checkNotWoken(after)
		clear(rt.conflicts)
		rt.checkWarningEnded(warningsBefore, warningsAfter, output)
		if !maps.Equal(rt.inRaft, after) {
			rt.checkUndoPrinted(output)
		}
		rt.finishRun("adopt --repair")
	}
	r.checkSecondRun("--repair")
}

// finishRun brings the model up to date after a run of adopt. Call it after the checks, which need the state from before the run.
func (rt *relayTable) finishRun(command string) {
	before := rt.inRaft
	rt.recordWrites(writer(rt.relay.Agent.Name))
	rt.markReceived(before)
	rt.markMerged()
	rt.logStep(command)
}

// revert migrates a relay back to its original files.
func (s *site) revert(r *relay) {
	before := map[*relayTable]map[string]fs.FileInfo{}
	forgottenKeys := map[*relayTable]string{}
	for _, rt := range r.tables {
		forgottenKeys[rt] = rt.addForgottenLine()
		before[rt] = rt.statFiles()
	}
	s.adopt(r, "--leave")
	for _, rt := range r.tables {
		rt.logStep("adopt --leave")
		rt.checkNotMoreReadable(before[rt])
		rt.checkTextBuildsTable()
		if key := forgottenKeys[rt]; key != "" {
			rt.checkLineKept(key)
		}
	}
}
