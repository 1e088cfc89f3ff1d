package exporter

// Nothing expires in a file, so a revert or a hand-back must either drop a temporary entry or make it permanent. It keeps those without
// which mail would be rejected or bounce:
//
//	192.0.2.7         REJECT                             dropped: a ban
//	ann@example.com   ann@example.com, eve@example.com   dropped: Ann is on holiday, and still has her mailbox
//	bob@example.com   eve@example.com                    kept: Bob has left, and nothing else lists his address
//
// The choice has three steps:
//
//  1. findCandidates selects the entries that can make an address valid at all.
//  2. predictEffect simulates a message to the address of each candidate, first without the candidates and then with them.
//  3. If that is inconclusive, for example while an SQL server is down, seemsNeeded judges by the entry alone.

import (
	"context"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// An effect is what the temporary entries do for the mail to one address.
type effect int

const (
	unknownEffect effect = iota // the fate of the mail without them cannot be predicted
	arrivesAnyway               // the mail arrives without them
	rescuesMail                 // the mail is lost without them, and may arrive with them
	lostAnyway                  // the mail is lost even with them
)

// findNeededEntries returns the temporary entries of a raft table that its file must get. permanent has the other entries that the file gets.
func (e *Export) findNeededEntries(ctx context.Context, name string, table *fsm.Table, permanent *packed.Table) []load.KeptEntry {
	// Postfix on this host already reads a watched file, so it has never seen the temporary entries of that table.
	if table.TemporaryLen() == 0 || e.revert.IsWatchedHere(name) {
		return nil
	}
	var exported []string
	for _, t := range e.files {
		exported = append(exported, t.RaftTable)
	}
	simulator := newSimulation(e.revert, e.cluster.State, e.postfix)
	simulator.permanent[name] = permanent
	candidates := withPermanentValues(findCandidates(table, simulator.usesOf(name)), permanent)
	return selectNeeded(ctx, simulator, candidates, exported)
}

// FindKeptEntries returns the temporary entries of a raft table that its file must get in a hand-back. permanent has the other entries that
// the file gets, which may include an edit that is not merged yet.
func FindKeptEntries(ctx context.Context, p *plan.Plan, agent *client.Client, name string,
	permanent *packed.Table) ([]load.KeptEntry, error) {
	state, err := load.FetchState(ctx, agent.WithTimeout(load.TransferTimeout))
	if err != nil {
		return nil, err
	}
	table, exists := state.Table(name)
	if !exists {
		return nil, nil
	}

	// The plan already names the file in place of the raft table, so the simulation starts from the configuration that a revert would find.
	revert := &plan.Revert{Baseline: *baseline.ForRevert(p.Observed, baseline.Options{})}
	simulator := newSimulation(revert, state, postcmd.Commands(p.Settings.Dir()))
	simulator.permanent[name] = permanent
	candidates := withPermanentValues(findCandidates(table, simulator.usesOf(name)), permanent)
	var allTables []string
	for other := range state.Each() {
		allTables = append(allTables, other)
	}
	return selectNeeded(ctx, simulator, candidates, allTables), nil
}

// withPermanentValues returns candidates that have the permanent values of their file, in place of those of their raft table.
func withPermanentValues(candidates []temporaryEntry, permanent *packed.Table) []temporaryEntry {
	changed := slices.Clone(candidates)
	for i, entry := range changed {
		changed[i].item.Permanent.Value, _ = permanent.Get([]byte(entry.key))
	}
	return changed
}

// selectNeeded returns the candidates on which mail depends, given the raft tables whose temporary values Postfix may find too.
func selectNeeded(ctx context.Context, simulator *simulation, candidates []temporaryEntry, raftTables []string) []load.KeptEntry {
	candidateValues := allCandidateValues(simulator, raftTables)
	var needed []load.KeptEntry
	for _, entry := range candidates {
		if isNeeded(ctx, simulator, entry, candidateValues) {
			temporary := entry.item.Temporary
			end := entry.item.Expires.Local().Format("2006-01-02 15:04 MST")
			needed = append(needed, load.KeptEntry{Key: entry.key, Value: temporary.Value, Note: temporary.Note, End: end})
		}
	}
	return needed
}

// allCandidateValues returns the temporary values of the candidates in some raft tables. They are simulated together, because an
// address may depend on two entries, such as one for itself and one for its domain.
func allCandidateValues(simulator *simulation, raftTables []string) overlay {
	values := overlay{}
	for _, name := range raftTables {
		table, exists := simulator.state.Table(name)
		if !exists {
			continue
		}
		for _, entry := range findCandidates(table, simulator.usesOf(name)) {
			values[tableKey{table: name, key: entry.key}] = string(entry.item.Temporary.Value)
		}
	}
	return values
}

// isNeeded reports whether mail for the key of an entry depends on the temporary values.
func isNeeded(ctx context.Context, simulator *simulation, entry temporaryEntry, candidateValues overlay) bool {
	if entry.kind == domainEntry {
		return !entry.hasPermanentValue() // Postfix only checks that a domain is listed, and ignores the value.
	}

	address := simulator.addressFor(entry.key)
	predicted := predictEffect(ctx, simulator, address, outsideClient, candidateValues)
	if predicted == lostAnyway {
		// Some relays reject all mail from outside, so a client in mynetworks is tried too.
		predicted = predictEffect(ctx, simulator, address, localClient, candidateValues)
	}
	switch predicted {
	case rescuesMail:
		return true
	case arrivesAnyway:
		return false
	default:
		return entry.seemsNeeded(address)
	}
}

// predictEffect returns what some temporary values do for a message from an SMTP client to an address.
func predictEffect(ctx context.Context, simulator *simulation, address, client string, values overlay) effect {
	switch simulator.fateOf(ctx, address, client, nil) {
	case arrives:
		return arrivesAnyway
	case unknownFate:
		return unknownEffect
	}
	if simulator.fateOf(ctx, address, client, values) == lost {
		return lostAnyway
	}
	return rescuesMail
}

// seemsNeeded guesses whether an entry is all that makes an address valid. It is not if the key also has a permanent value, or if the
// entry delivers to the address itself, as a holiday forward does. An access rule is never kept on a guess.
func (entry temporaryEntry) seemsNeeded(address string) bool {
	return entry.kind == addressEntry && !entry.hasPermanentValue() && !entry.keepsCopyFor(address)
}

// hasPermanentValue reports whether the key of an entry remains in its table after the temporary value expires.
func (entry temporaryEntry) hasPermanentValue() bool {
	return entry.item.Permanent.Value != nil
}

// keepsCopyFor reports whether the value of an entry contains its own key, or the address for which that key stands.
func (entry temporaryEntry) keepsCopyFor(address string) bool {
	return slices.ContainsFunc(dict.RecipientAddresses(string(entry.item.Temporary.Value)), func(member string) bool {
		member = strings.TrimPrefix(member, `\`) // In aliases(5), \bob is Bob's own mailbox.
		return strings.EqualFold(member, entry.key) || strings.EqualFold(member, address)
	})
}
