package failover

// This file tells a simulation, such as "postraft route", whether Postfix would get an answer or a deferral while a database is down.
//
// Suppose that the server of mysql:/etc/postfix/boxes.cf fails. The simulation then reads the stand-in of that table.
// It passes that answer to Predict, which asks two questions:
//
//  1. Is there a reason to doubt the answer? The server may have given another one just before it failed, for example.
//  2. If the answer is "not found", would Postfix reject the recipient? That mailbox may be newer than the stand-in.
//
// If either is so, the mail is deferred. The functions decide and decisiveTables answer these questions, for real lookups too.
//
// A prediction contacts no server and records nothing, so it has no effect on mail.

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A SimulatedLookup is one lookup that Postfix would make for a message. Its table may be of any type.
type SimulatedLookup struct {
	Instance string // the Postfix instance

	// Query has the table and the key. Despite the name of its type, the key may have been found: only Answer says whether it was.
	Query stale.Miss

	// Answer comes from the stand-in if the table has failed, and otherwise from the table itself.
	Answer fallback.Answer

	// FailedTables has the maptype:mapname of each SQL or LDAP table whose stand-in has answered for this message so far.
	FailedTables []string
}

// A Prediction says what Postfix gets. The zero value means that it gets the answer.
type Prediction struct {
	// Deferral is the reason why Postfix gets RETRY instead. It names neither a key nor a table.
	Deferral error

	// IsDueToChange says that this reason is a recent change of the key on the server, and so concerns no other key.
	IsDueToChange bool
}

// Predict applies the policy for outages to a simulated lookup.
func (s *Site) Predict(lookup SimulatedLookup, findTargets TargetFinder) Prediction {
	if len(lookup.FailedTables) == 0 {
		return Prediction{}
	}
	switch s.decideSimulated(lookup) {
	case deferRefusedLogin:
		return Prediction{Deferral: fmt.Errorf("its server refuses Postfix's login: %w", dict.ErrRetry)}
	case deferBehind:
		return Prediction{Deferral: inOutage(errBehind)}
	case deferContradicted:
		return Prediction{Deferral: inOutage(errContradicted), IsDueToChange: true}
	case deferDeletedDomain:
		return Prediction{Deferral: inOutage(errDeletedDomain), IsDueToChange: true}
	case deferUncheckedMiss:
		return Prediction{Deferral: inOutage(errUncheckedMiss)}
	default:
		// All other actions use the answer. The action deferUnanswered cannot occur, because the simulation has supplied one.
		if lookup.Answer.Found {
			return Prediction{}
		}
		return Prediction{Deferral: s.checkSimulatedMiss(lookup, findTargets)}
	}
}

func inOutage(reason error) error {
	return fmt.Errorf("its server is down, and %w: %w", reason, dict.ErrRetry)
}

// decideSimulated answers the first question. It gathers what is known about the key, and returns the action that ends the lookup.
func (s *Site) decideSimulated(lookup SimulatedLookup) action {
	table, kind, hasStandIn := s.serverTableOf(lookup.Query)
	if !hasStandIn || !slices.Contains(lookup.FailedTables, table.name) {
		return useServer // This table works, so its answer is current.
	}
	key := dict.Fold(lookup.Query.Key)
	known := facts{
		kind:         kind,
		server:       failed,
		isEmptied:    table.config.IsEmptied,
		isBehind:     s.isBehind(table.config.RaftTable),
		isOverridden: kind == migratedTable && s.Catalog.IsOverridden(table.config.RaftTable, key),
	}
	// A simulation does not try a login that may be refused, so only Postfix's own lookups show that it fails.
	hasDeferredMail := table.state.stats.hasRefusedLoginSinceAnswer()
	known.isLoginRefused = hasDeferredMail && s.isLoginRefused(table)

	reader := s.newStandInReader(lookup.Instance, table, kind, givenAnswer(lookup.Answer))
	known.addStandInAnswer(reader.lookUp(&wire.Request{Key: key}))
	return decide(known)
}

// serverTableOf returns the SQL or LDAP table to which a query goes while its server works. Postfix either names the stand-in, as in
// raft:boxes, which is then a migrated table. Or it names the server's table, whose stand-in is then a fallback copy.
func (s *Site) serverTableOf(query stale.Miss) (table serverTable, kind standInKind, hasStandIn bool) {
	if original, isMigrated := s.Catalog.Originals()[query.RaftTable]; isMigrated {
		return s.newServerTable(original.Name, original.StandIn(query.RaftTable)), migratedTable, true
	}
	if standIn, hasCopy := s.Catalog.Copies()[query.Table]; hasCopy {
		return s.newServerTable(query.Table, standIn), fallbackCopy, true
	}
	return serverTable{}, 0, false
}

// checkSimulatedMiss answers the second question. A table is decisive if a new entry in it would keep Postfix from rejecting the recipient.
// The result is an error if such a table has failed.
func (s *Site) checkSimulatedMiss(lookup SimulatedLookup, findTargets TargetFinder) error {
	decisive, err := s.decisiveTables(lookup.Instance, lookup.Query, findTargets)
	if err != nil {
		return err
	}
	for _, raftTable := range decisive {
		standsInFor := func(table string) bool {
			return s.Catalog.Copies()[table].RaftTable == raftTable || s.Catalog.Originals()[raftTable].Name == table
		}
		if slices.ContainsFunc(lookup.FailedTables, standsInFor) {
			return fmt.Errorf("a fallback copy answers in place of its server; %w", stale.ErrUnknownRecipient)
		}
	}
	return nil
}

// A givenAnswer implements StandIn with the answer that the simulation has already read.
type givenAnswer fallback.Answer

func (givenAnswer) IsUsable() bool {
	return true
}

func (givenAnswer) Key(lookup *wire.Request) []byte {
	return lookup.Key
}

func (a givenAnswer) Find(*wire.Request, nonblock.Mode) (value []byte, found bool, err error) {
	return []byte(a.Value), a.Found, nil
}
