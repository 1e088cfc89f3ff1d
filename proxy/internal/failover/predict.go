package failover

// This file tells a simulation, such as "postraft route", whether Postfix would get an answer or a deferral while a database is down.
//
// Suppose that the server of mysql:/etc/postfix/boxes.cf fails. The simulation then reads the stand-in of that table, which is the
// replicated table that answers in its place. But Postfix gets that answer only if there is no reason to doubt it. So the simulation passes
// it to Predict, which calls the same two functions as a real lookup: decide, and for "not found" also decisiveTables.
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
	Instance string          // the Postfix instance
	Query    stale.Miss      // the table and the key, whether or not that was found
	Answer   fallback.Answer // from the stand-in if the table has failed, and otherwise from the table itself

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
	case deferContradicted:
		return Prediction{Deferral: inOutage(errContradicted), IsDueToChange: true}
	case deferDeletedDomain:
		return Prediction{Deferral: inOutage(errDeletedDomain), IsDueToChange: true}
	case deferUncheckedMiss:
		return Prediction{Deferral: inOutage(errUncheckedMiss)}
	}
	if lookup.Answer.Found {
		return Prediction{}
	}
	return Prediction{Deferral: s.checkSimulatedMiss(lookup, findTargets)}
}

func inOutage(reason error) error {
	return fmt.Errorf("its server is down, and %w: %w", reason, dict.ErrRetry)
}

// decideSimulated gathers the facts as a Query does, and returns the action that ends the lookup.
func (s *Site) decideSimulated(lookup SimulatedLookup) action {
	table, kind, hasStandIn := s.serverTableOf(lookup.Query)
	if !hasStandIn || !slices.Contains(lookup.FailedTables, table.name) {
		return useServer
	}
	key := dict.Fold(lookup.Query.Key)
	known := facts{
		kind:         kind,
		server:       failed,
		isEmptied:    table.config.IsEmptied,
		isOverridden: kind == migratedTable && s.Catalog.IsOverridden(table.config.Table, key),
	}
	reader := s.newStandInReader(lookup.Instance, table, kind, givenAnswer(lookup.Answer))
	known.addStandInAnswer(reader.lookUp(&wire.Request{Key: key}))
	return decide(known)
}

// serverTableOf returns the SQL or LDAP table to which a query goes while its server works.
func (s *Site) serverTableOf(query stale.Miss) (table serverTable, kind standInKind, hasStandIn bool) {
	if original, isMigrated := s.Catalog.Originals()[query.RaftTable]; isMigrated {
		return s.newServerTable(original.Name, original.StandIn(query.RaftTable)), migratedTable, true
	}
	if standIn, hasCopy := s.Catalog.Copies()[query.Table]; hasCopy {
		return s.newServerTable(query.Table, standIn), fallbackCopy, true
	}
	return serverTable{}, 0, false
}

// checkSimulatedMiss returns an error if "not found" would reject a recipient who may be too new for the stand-in of a failed table.
func (s *Site) checkSimulatedMiss(lookup SimulatedLookup, findTargets TargetFinder) error {
	decisive, err := s.decisiveTables(lookup.Instance, lookup.Query, findTargets)
	if err != nil {
		return err
	}
	for _, raftTable := range decisive {
		standsInFor := func(table string) bool {
			return s.Catalog.Copies()[table].Table == raftTable || s.Catalog.Originals()[raftTable].Name == table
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
