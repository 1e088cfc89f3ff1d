package probing

import (
	"cmp"
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"time"

	"postraft/dict/internal/copytable"
)

// This file keeps a copy of an SQL or LDAP table current, using only Postfix's query for one key. The work is done in rounds:
//
//  1. Read the rows, and derive from their names the probes: the keys and templates whose answers make up the copy.
//  2. Look up the probes that are due, the most urgent first, until the round's time budget is spent.
//  3. Test the result with other keys (verify.go).
//
// A large table needs many rounds for its first pass. That ends, in Prober.verify, when every probe has an answer and the first samples
// have been tested.
//
// Prober.queue and Prober.entries are caches, which are rebuilt on demand. Code that changes the probes or their order sets queue to
// nil, and code that changes an answer or a doubt sets entries to nil.

const (
	// firstPassBudget is the time that a round spends on lookups until the copy is finished.
	firstPassBudget = 4 * time.Second

	// Later, a round spends as long on lookups as on reading the rows, and backlogFactor times as long while rows have changed.
	minBudget     = 10 * time.Millisecond
	backlogFactor = 4

	// minLookups is the number of lookups that a round makes even if its time is over.
	minLookups = 50

	// minAge is the age below which an answer is not renewed without a reason.
	minAge = 30 * time.Second
)

// An urgency says how soon a probe is asked.
type urgency int

const (
	routine  urgency = iota // when its answer is the oldest
	indirect                // a row of its domain has changed, or its answer comes from an earlier reader
	direct                  // it is new, or a row with its local part has changed
)

// A probe is a key or template with its latest answer.
type probe struct {
	key     string
	answer  copytable.Answer
	askedAt time.Time // zero if this Prober has not asked it
	urgency urgency
}

// A Prober maintains one copy. The zero value is ready to use. It is not safe for concurrent use.
type Prober struct {
	query Query
	seed  maphash.Seed
	rows  rowSet // nil before the first reading
	pairs *pairing

	probes     map[string]*probe
	queue      []*probe // all probes, in the order in which they become due
	isFinished bool     // all probes have had an answer at some time

	// A doubt is a reason why the copy may be incomplete, or "".
	rowsDoubt   string // the server may not have listed all rows
	probesDoubt string // the probes may not cover all keys
	verifier    verifier

	entries map[string]string // without the header; nil if an answer has changed since they were derived
}

// A Round is the input of Prober.Run.
type Round struct {
	Query  Query
	Server Server

	// Stored has the entries of the copy, which another Prober may have written. It is nil if there is no copy yet.
	Stored iter.Seq2[[]byte, []byte]

	// Reported are the keys for which a relay has got another answer from the server than from the copy.
	Reported []string
}

// Run does one round. After an error, the copy is as valid as before, and the next round continues the work.
func (p *Prober) Run(round Round) error {
	if round.Query.Definition != p.query.Definition || round.Query.HasSecretValues != p.query.HasSecretValues {
		*p = Prober{query: round.Query, seed: maphash.MakeSeed(), probes: map[string]*probe{}}
	}
	p.takeReports(round.Reported) // This comes first, so that the keys outlast a failure.
	start := time.Now()
	if err := p.readRows(round); err != nil {
		return err
	}
	budget := max(time.Since(start), minBudget)

	p.ensureQueue()
	switch {
	case !p.isFinished:
		budget = firstPassBudget
	case p.hasUrgentProbes():
		budget *= backlogFactor
	}
	deadline := time.Now().Add(budget)
	if err := p.askQueue(round.Server, deadline); err != nil {
		return err
	}
	return p.verify(round.Server, deadline)
}

// readRows reads the rows, and revises the probes if they have changed.
func (p *Prober) readRows(round Round) error {
	rows := make(rowSet, len(p.rows))
	doubt, err := round.Server.Rows(func(cells []Cell) error {
		rows.add(cells, p.rows, p.seed)
		return nil
	})
	if err != nil {
		return err
	}
	// While the query fails, for example because a table is being restored, missing rows must not remove names from the copy.
	if _, err := round.Server.Ask(p.controlKey()); err != nil {
		return err
	}
	if doubt != p.rowsDoubt {
		p.rowsDoubt = doubt
		p.entries = nil
	}

	isFirst := p.rows == nil
	changed := rows.differences(p.rows)
	p.rows = rows
	switch {
	case isFirst:
		p.replan()
		p.inherit(round.Stored)
	case !slices.Equal(round.Query.Domains, p.query.Domains): // They may come from a file.
		p.query = round.Query
		p.replan()
		for _, pr := range p.probes {
			pr.urgency = direct
		}
	case len(changed) > 0:
		p.replan()
		p.hasten(changed)
	}
	return nil
}

// replan derives the probes from the rows. A name that has left the database thus leaves the copy at once.
func (p *Prober) replan() {
	var keys map[string]bool
	keys, p.pairs, p.probesDoubt = planProbes(p.query, p.rows)
	for key := range p.probes {
		if !keys[key] && !p.verifier.learned[key] {
			delete(p.probes, key)
		}
	}
	for key := range keys {
		delete(p.verifier.learned, key)
		if p.probes[key] == nil {
			p.probes[key] = &probe{key: key, urgency: direct}
		}
	}
	p.queue = nil
	p.entries = nil
}

// inherit takes the answers from a copy that an earlier reader has finished, so that the copy remains usable while they are renewed.
func (p *Prober) inherit(stored iter.Seq2[[]byte, []byte]) {
	if stored == nil {
		return
	}
	entries := map[string]string{}
	for key, value := range stored {
		if p.query.HasSecretValues && copytable.Decode(string(value)).Status == copytable.Found {
			return // The earlier reader did not know that the values are secret.
		}
		entries[string(key)] = string(value)
	}
	previous := copytable.Open(func(key string) string { return entries[key] })
	if previous.Definition != p.query.Definition || previous.Incomplete == copytable.Unfinished {
		return
	}

	p.isFinished = true
	p.inheritFindings(previous, entries)
	for key, pr := range p.probes {
		pr.answer = previous.Probe(key)
		if pr.answer.Status != copytable.Unknown {
			pr.urgency = indirect
		}
	}
}

// ensureQueue sorts the probes, unless the queue is still valid. A round in which nothing has changed thus visits only those that it asks.
func (p *Prober) ensureQueue() {
	if p.queue != nil {
		return
	}
	p.queue = slices.SortedFunc(maps.Values(p.probes), func(a, b *probe) int {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), a.askedAt.Compare(b.askedAt))
	})
}

// hasUrgentProbes reports whether a probe is new, or concerned by a change. The queue must be valid.
func (p *Prober) hasUrgentProbes() bool {
	return len(p.queue) > 0 && p.queue[0].urgency != routine
}

// isDue reports whether there is a reason to ask a probe. Age is none during the first pass, because renewals would delay its end.
func (p *Prober) isDue(pr *probe) bool {
	return pr.urgency != routine || p.isFinished && time.Since(pr.askedAt) >= minAge
}

// askQueue asks the probes that are due, until a deadline. Each then has the newest answer, and so moves to the end of the queue.
func (p *Prober) askQueue(server Server, deadline time.Time) error {
	for count := range len(p.queue) {
		next := p.queue[0]
		isTimeOver := count >= minLookups && !time.Now().Before(deadline)
		if isTimeOver || !p.isDue(next) {
			break
		}
		if err := p.renew(server, next); err != nil {
			return err
		}
		p.queue = append(p.queue[1:], next)
	}
	return nil
}

// renew asks one probe.
func (p *Prober) renew(server Server, pr *probe) error {
	answer, err := ask(server, p.query, pr.key)
	if err != nil {
		return err
	}
	if answer != pr.answer {
		pr.answer = answer
		p.entries = nil
	}
	pr.askedAt = time.Now()
	pr.urgency = routine
	return nil
}

// IsFinished reports whether the copy has an answer for each probe, apart from recent ones.
func (p *Prober) IsFinished() bool {
	return p.isFinished
}

// OldestAnswer returns when the oldest answer in the copy was given, or the zero time if that is not known.
func (p *Prober) OldestAnswer() time.Time {
	oldest := time.Now()
	p.ensureQueue()
	for _, pr := range p.queue {
		if pr.urgency != direct && pr.askedAt.Before(oldest) {
			oldest = pr.askedAt
		}
		if pr.urgency == routine {
			break // The remaining answers are newer.
		}
	}
	return oldest
}
