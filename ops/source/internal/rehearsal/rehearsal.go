// Package rehearsal tests whether mail to existing recipients is accepted while an SQL or LDAP server is down, without stopping that
// server.
//
// In such an outage, Postfix gets its answers from fallback copies, which are raft tables that describe the server's tables. A copy can be
// filled and still lack the answers that mail needs, for example because its query chooses at random. So a rehearsal takes three steps:
//
//  1. It chooses sample messages for addresses that the tables have (sample.go).
//  2. It traces each with the server's answers. The messages that Postfix accepts are the mail to existing recipients.
//  3. It traces them again with the answers of the copies. A copy that stops a known message is an obstacle.
//
// If an answer of a copy differs from the server's, its reader is told. That ends the copy's inference on all nodes, unless it merely lags.
//
// A trace is a simulation (package route), so no message is sent. A Rehearser repeats the rehearsals in the background (rehearser.go).
package rehearsal

import (
	"context"
	"errors"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/source/internal/dependency"
	"postraft/proxy"
)

// A CopyKeeper gives access to the fallback copies of the host, by the names of their Postfix tables. *fallbacks.Keeper implements it.
type CopyKeeper interface {
	mta.Copies

	// Copies describes each fallback copy of the host.
	Copies() fallback.Copies

	// Predict says whether the proxymap server would defer a lookup instead of giving Postfix its answer.
	Predict(proxy.SimulatedLookup) proxy.Prediction

	// Contradict tells the reader of a copy that the server has given other answers for some keys. It waits a few seconds for a correction.
	Contradict(ctx context.Context, table string, ofServer map[string]fallback.Answer)
}

// A site is one Postfix instance with everything that answers its lookups.
type site struct {
	mta.Setup
	state         *fsm.State
	copies        CopyKeeper
	nonRaftTracer route.Tracer // reads the files, and the tables that are not raft tables

	// originalOf returns the SQL or LDAP table to which Postfix's lookup of a key in a raft table goes, or "".
	originalOf func(raftTable, key string) string

	spared []string // the tables whose servers must not be asked; see Rehearser.tablesToSpare

	differences differences // the rehearsals add to it
}

// differences has the lookups that a copy has answered differently than its server, by table.
type differences map[string][]route.Query

func (d differences) add(table string, query route.Query) {
	if !slices.Contains(d[table], query) {
		d[table] = append(d[table], query)
	}
}

// A result is the outcome of the rehearsal for one database.
type result struct {
	counts    api.Rehearsal
	obstacles map[string]api.Obstacle // by table
}

// rehearse takes the steps 2 and 3 for an outage in which the given tables fail.
func (s site) rehearse(messages []route.Mail, failing []string) result {
	down := &outage{site: s, failing: failing, hasAnswered: map[string]bool{}}
	today := s.tracer(s.lookupToday)
	down.outageTracer = s.tracer(down.lookup)
	rehearsed := result{obstacles: map[string]api.Obstacle{}}
	for _, message := range messages {
		before, err := today.TraceTables(message)
		if err != nil {
			continue // A key of some table was no address after all.
		}
		// A message that Postfix refuses is traced too, because its lookups show which copies can answer at all.
		after, fault := down.trace(message)
		if before.Result != route.Accepted || down.isUnvalidated(message, before) || down.isUnknownInAliasDomain(message, before) {
			continue
		}

		rehearsed.counts.Messages++
		if after.Result == route.Accepted {
			rehearsed.counts.Accepted++
		}
		if fault != nil && (after.Result != route.Accepted || countUndelivered(after) > countUndelivered(before)) {
			rehearsed.add(*fault, after)
		}
	}

	// A copy without any answer supplies no addresses, so no known message may have needed it.
	for table, hasAnswered := range down.hasAnswered {
		if !hasAnswered {
			rehearsed.obstacles[table] = api.Obstacle{Table: table, Reason: "its fallback copy has answered no lookup"}
		}
	}
	return rehearsed
}

// add records the obstacle of a message. One that defers mail takes precedence over one that only delays its delivery.
func (r result) add(obstacle api.Obstacle, after route.Result) {
	obstacle.DelaysOnly = after.Result == route.Accepted
	if _, isKnown := r.obstacles[obstacle.Table]; !isKnown || !obstacle.DelaysOnly {
		r.obstacles[obstacle.Table] = obstacle
	}
}

func countUndelivered(traced route.Result) int {
	count := 0
	for _, destination := range traced.Destinations {
		if destination.Status != route.StatusDelivered {
			count++
		}
	}
	return count
}

func (s site) tracer(lookup lookupFunc) route.Tracer {
	tracer := route.Tracer{Config: s.Config, Lookup: lookup, ReadFile: s.nonRaftTracer.ReadFile}
	return tracer.WithListCache()
}

// lookupToday answers a query as things are. It never fails, because the rehearsal is about the faults that an outage adds: a table that
// cannot be asked is represented by its copy, or else counts as empty.
func (s site) lookupToday(query route.Query) (route.Answer, error) {
	if original := s.originalFor(query); original != "" {
		if answer, isAnswered := s.lookupOutside(route.Query{Table: "proxy:" + original, Key: query.Key}); isAnswered {
			return answer, nil
		}
	}
	if raftTable := s.RaftTableBehind(query.Table); raftTable != "" {
		return s.lookupInRaftTable(raftTable, query), nil
	}
	if answer, isAnswered := s.lookupOutside(query); isAnswered {
		return answer, nil
	}
	table := dict.TrimProxy(query.Table)
	if !s.copies.Has(table) {
		return route.Answer{}, nil
	}
	copied, _ := s.copies.Lookup(table, dict.Fold([]byte(query.Key)))
	return route.Answer{Found: copied.Found, Value: copied.Value}, nil
}

// originalFor returns the SQL or LDAP table that answers a query for a raft table while its server works, or "".
func (s site) originalFor(query route.Query) string {
	raftTable := s.RaftTable(query.Table)
	if raftTable == "" || query.Direct {
		return ""
	}
	return s.originalOf(raftTable, query.Key)
}

// lookupOutside answers a query from a file or a server, if that may be asked.
func (s site) lookupOutside(query route.Query) (answer route.Answer, isAnswered bool) {
	// Only Postfix's proxymap(8) may ask a server, so that the agent never logs in on its own. A server in trouble is left alone.
	table := dict.TrimProxy(query.Table)
	hasProxyPrefix := table != query.Table
	isSpared := slices.Contains(s.spared, table) || s.copies.IsSuspect(table)
	mayAskServer := dependency.IsOnServer(table) && hasProxyPrefix && !isSpared
	if !dependency.IsLocal(table) && !mayAskServer {
		return route.Answer{}, false
	}
	query.Direct = false
	answer, err := s.nonRaftTracer.Lookup(query)
	return answer, err == nil
}

func (s site) lookupInRaftTable(name string, query route.Query) route.Answer {
	key := dict.Fold([]byte(query.Key))
	if table, exists := s.state.Table(name); exists && dict.IsPattern(table.Type) {
		if query.Partial {
			return route.Answer{Skipped: true}
		}
		key = []byte(query.Key)
	}
	value, found, _ := s.state.Lookup(name, key) // A table that is missing counts as empty.
	return route.Answer{Found: found, Value: string(value)}
}

// An outage answers lookups as if some tables failed.
type outage struct {
	site
	outageTracer route.Tracer // sends its lookups to the method lookup
	failing      []string
	hasAnswered  map[string]bool // for each copy that was asked, whether it had an answer at least once

	// trace resets these, and its lookups set them.
	usedCopies   []string
	fault        *api.Obstacle
	deferredMiss string // the key whose miss is the fault, if any
}

// trace traces a well-formed message in the outage. fault is the first lookup in which a copy has not replaced its server, or nil.
func (o *outage) trace(message route.Mail) (traced route.Result, fault *api.Obstacle) {
	o.usedCopies = nil
	o.fault = nil
	o.deferredMiss = ""
	traced, _ = o.outageTracer.TraceTables(message)
	return traced, o.fault
}

// isUnvalidated reports whether the last trace was deferred because no table has its recipient. Postfix accepts any recipient from
// sendmail(1), and with smtpd_reject_unlisted_recipient = no also from SMTP clients. That does not make the recipient exist.
func (o *outage) isUnvalidated(message route.Mail, before route.Result) bool {
	// In a virtual alias domain, the deferred lookup is that of the catch-all. The recipient is unknown if its mail bounces today.
	if _, domain := mailaddr.Split(message.To); strings.EqualFold(o.deferredMiss, "@"+domain) {
		return len(before.Destinations) == 1 && before.Destinations[0].Status == route.StatusBounced
	}
	return strings.EqualFold(o.deferredMiss, message.To)
}

// isUnknownInAliasDomain reports whether the last trace was deferred only for a user who does not exist. With the entry
// "@old.example @example.com", Postfix accepts nobody@old.example, although no table has nobody@example.com. That is no existing recipient.
func (o *outage) isUnknownInAliasDomain(message route.Mail, before route.Result) bool {
	if o.deferredMiss == "" || len(before.Destinations) != 1 {
		return false
	}
	user, domain := mailaddr.Split(message.To)
	finalUser, finalDomain := mailaddr.Split(before.Destinations[0].Address)
	isSameUserElsewhere := strings.EqualFold(user, finalUser) && !strings.EqualFold(domain, finalDomain)

	// The last lookup for an unknown address is either the address itself, or the catch-all of its domain.
	isAboutDestination := strings.EqualFold(o.deferredMiss, before.Destinations[0].Address) || strings.EqualFold(o.deferredMiss, "@"+finalDomain)
	return isSameUserElsewhere && isAboutDestination
}

// lookup answers a query as the agent would in the outage.
func (o *outage) lookup(query route.Query) (route.Answer, error) {
	table := dict.TrimProxy(query.Table)
	reachesAgent := table != query.Table && !query.Direct // It has "proxy:", and the daemon honours that.
	answer, err := o.lookupToday(query)
	if slices.Contains(o.failing, table) {
		if !reachesAgent || !o.copies.Has(table) {
			return route.Answer{}, dict.ErrRetry // Package dependency reports this obstacle, because the configuration shows it.
		}
		answer, err = o.lookupInCopy(table, query, answer)
	}
	if original := o.originalFor(query); slices.Contains(o.failing, original) {
		answer = o.lookupInPlaceOf(original, query, answer)
	}
	if err != nil || answer.Skipped || !reachesAgent {
		return answer, err
	}

	prediction := o.copies.Predict(proxy.SimulatedLookup{
		Instance:     o.Config.Dir(),
		Query:        stale.Miss{Table: table, RaftTable: o.RaftTable(query.Table), Key: []byte(query.Key)},
		Answer:       fallback.Answer{Found: answer.Found, Value: answer.Value},
		FailedTables: o.usedCopies,
	})
	switch {
	case prediction.Deferral == nil:
		return answer, nil
	case prediction.IsDueToChange:
		// For example, other tables may still have addresses in a deleted domain. Deferring those is no obstacle to mail to existing
		// recipients.
		return answer, nil
	case errors.Is(prediction.Deferral, stale.ErrUnknownRecipient):
		if o.fault == nil {
			o.deferredMiss = query.Key
		}
		o.blame(table, "it lacks a recipient, and unknown recipients are deferred during an outage; add the recipient, or correct its alias")
	default:
		o.blame(table, "the agent cannot tell whether a key that it lacks would reject a recipient")
	}
	return route.Answer{}, errors.Join(prediction.Deferral, dict.ErrRetry)
}

// lookupInCopy returns the answer of a table's copy. It fails unless that is the server's answer.
func (o *outage) lookupInCopy(table string, query route.Query, ofServer route.Answer) (route.Answer, error) {
	o.usedCopies = append(o.usedCopies, table)
	copied, err := o.copies.Lookup(table, dict.Fold([]byte(query.Key)))
	o.hasAnswered[table] = o.hasAnswered[table] || err == nil
	if err != nil {
		o.blame(table, "its fallback copy has no answer for some mail to existing recipients")
		return route.Answer{}, errors.Join(err, dict.ErrRetry)
	}
	// The agent withholds an answer once the server has contradicted it.
	if live := (fallback.Answer{Found: ofServer.Found, Value: ofServer.Value}); !copied.Agrees(live) {
		o.differences.add(table, query)
		o.blame(table, "its fallback copy differs from the server")
		return route.Answer{}, dict.ErrRetry
	}
	return route.Answer{Found: copied.Found, Value: copied.Value}, nil
}

// lookupInPlaceOf returns the answer of a raft table whose original fails.
func (o *outage) lookupInPlaceOf(original string, query route.Query, ofServer route.Answer) route.Answer {
	o.usedCopies = append(o.usedCopies, original)
	stored := o.lookupInRaftTable(o.RaftTable(query.Table), query)
	if stored.Found != ofServer.Found {
		o.blame(original, "its raft table differs from the server")
	}
	return stored
}

func (o *outage) blame(table, reason string) {
	if o.fault == nil {
		o.fault = &api.Obstacle{Table: table, Reason: reason}
	}
}
