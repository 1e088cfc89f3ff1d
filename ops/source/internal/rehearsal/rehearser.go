package rehearsal

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/ops/source/internal/dependency"
)

// This file keeps the results of the rehearsals current. A rehearsal is repeated soon after any raft table has changed. That must not
// load the database, so the server's answers are remembered. They are asked again once an hour, and before a new obstacle is reported.

const (
	checkInterval = 15 * time.Second
	maxAnswerAge  = time.Hour

	// maxObstacleAge replaces maxAnswerAge while there is an obstacle, which may have been only a recent change.
	maxObstacleAge = 5 * time.Minute

	// lookupTimeout limits the lookups outside the agent for one rehearsal.
	lookupTimeout = 10 * time.Second
)

// A Subject is a Postfix instance whose outages are rehearsed.
type Subject struct {
	*mta.Instance
	Databases map[string][]string // the tables that fail with each database, by its description
	Fallbacks []api.FallbackState
	Behind    []string // the raft tables that have fallen behind their servers, sorted

	// IsRulePending says that the agent has yet to derive from main.cf which misses reject a recipient. In those few moments, an outage
	// could defer any message, so a rehearsal would only raise a false alarm.
	IsRulePending bool

	// IsLoginRefused says that mail is being deferred because a server refuses Postfix's login. No copy answers then, which says nothing
	// about an outage.
	IsLoginRefused bool
}

// A lookupFunc answers a query, as route.Tracer.Lookup does.
type lookupFunc func(route.Query) (route.Answer, error)

// Config connects a Rehearser to the agent. All fields are required.
type Config struct {
	Subjects func(ctx context.Context) []Subject // the Rehearser closes their instances
	State    func() *fsm.State
	Copies   CopyKeeper

	// HasUntestedEdit reports whether Postfix's file for an SQL or LDAP table has an edit that has not passed its test.
	HasUntestedEdit func(table string) bool
}

// A Rehearser rehearses the outages of the databases of all instances of a host. It is safe for concurrent use.
type Rehearser struct {
	config Config
	wakeCh chan struct{}

	mu      sync.Mutex         // guards reports
	reports map[string]*report // by configuration directory
}

// A report has the results for one instance. Only Run uses its answers, and the rest is immutable.
type report struct {
	version version
	index   uint64            // of the raft tables
	results map[string]result // by the description of the database
	answers *answerCache

	differences differences
}

// A version identifies what a report is about. A report for another version says nothing, while one for older raft tables is still shown.
type version struct {
	config *conf.Config
	copies string
}

func (s Subject) version() version {
	copies := fmt.Sprint(s.Databases, s.Behind)
	for _, state := range s.Fallbacks {
		copies += fmt.Sprintln(state.Table, state.Copy, state.Ready, state.Incomplete, state.Distrusted, state.Refilling)
	}
	return version{config: s.Config, copies: copies}
}

// New returns a Rehearser, which has no results before Run is called.
func New(config Config) *Rehearser {
	return &Rehearser{config: config, wakeCh: make(chan struct{}, 1), reports: map[string]*report{}}
}

// AddTo adds the latest results to the dependencies of an instance. It does not wait: if they are missing, it marks them as pending.
func (r *Rehearser) AddTo(dependencies []api.Dependency, subject Subject) {
	latest := r.reportOf(subject)
	for i := range dependencies {
		d := &dependencies[i]
		if _, isDatabase := subject.Databases[d.Without]; !isDatabase {
			continue
		}
		if latest == nil || latest.version != subject.version() {
			d.Rehearsal = &api.Rehearsal{Pending: true}
			wait.Wake(r.wakeCh)
			continue
		}
		found := latest.results[d.Without]
		d.Rehearsal = &found.counts
		d.Obstacles = dependency.Join(d.Obstacles, slices.Collect(maps.Values(found.obstacles)))
	}
}

func (r *Rehearser) reportOf(subject Subject) *report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reports[subject.Config.Dir()]
}

// Run repeats the rehearsals until ctx ends.
func (r *Rehearser) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wakeCh:
		case <-time.After(checkInterval):
		}
		reports := map[string]*report{}
		for _, subject := range r.config.Subjects(ctx) {
			if len(subject.Databases) > 0 {
				reports[subject.Config.Dir()] = r.renew(ctx, subject)
			}
			subject.Close()
		}
		r.mu.Lock()
		r.reports = reports
		r.mu.Unlock()
	}
}

// renew returns the current report for an instance, or nil if there is none yet.
func (r *Rehearser) renew(ctx context.Context, subject Subject) *report {
	previous := r.reportOf(subject)
	if subject.IsRulePending || subject.IsLoginRefused {
		return previous
	}
	if len(r.config.State().WaitingTables()) > 0 {
		return previous // A lookup that waits for a leader would look like a missing entry, or like a fault of a copy.
	}
	if previous == nil || previous.version.config != subject.Config || previous.hasOldAnswers() {
		return r.makeFreshReport(ctx, subject)
	}
	if previous.version == subject.version() && previous.index == r.config.State().Index {
		return previous
	}
	next := r.makeReport(ctx, subject, previous.answers)
	if next.hasNewObstacle(previous) {
		return r.makeFreshReport(ctx, subject) // The remembered answers may be outdated, and the fallback copy right.
	}
	return next
}

// makeFreshReport asks the servers again. The report describes the copies after their readers have dealt with any differences.
func (r *Rehearser) makeFreshReport(ctx context.Context, subject Subject) *report {
	made := r.makeReport(ctx, subject, newAnswerCache())
	if len(made.differences) == 0 {
		return made
	}
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	r.contradictCopies(ctx, made, subject.Tracer(limited).Lookup, subject.Close)
	return r.makeReport(ctx, subject, made.answers)
}

// contradictCopies passes the differences of a report on, and waits for their outcome. It calls disconnect after the lookups of each table.
//
// The server is asked once more for each key. A rehearsal takes seconds, in which a row may change and reach the copy. The server's earlier
// answer would then dispute a correct one, and an outage would defer that mail.
func (r *Rehearser) contradictCopies(ctx context.Context, made *report, lookup lookupFunc, disconnect func()) {
	var contradictions sync.WaitGroup
	defer contradictions.Wait()
	for table, queries := range made.differences {
		ofServer := made.answers.askAgain(queries, lookup)
		contradictions.Go(func() { r.config.Copies.Contradict(ctx, table, ofServer) })
		disconnect()
	}
}

func (r *Rehearser) makeReport(ctx context.Context, subject Subject, answers *answerCache) *report {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	s := site{Setup: subject.Setup, state: r.config.State(), copies: r.config.Copies, nonRaftTracer: subject.Tracer(ctx)}
	s.originalOf = subject.OriginalFor
	s.spared = r.tablesToSpare(subject)
	lookup := r.guardedLookup(ctx, subject, answers.failedDatabases)
	s.nonRaftTracer.Lookup = answers.around(lookup)

	made := &report{version: subject.version(), index: s.state.Index, results: map[string]result{}, answers: answers}
	messages := s.sampleMessages()
	for {
		made.differences = differences{}
		s.differences = made.differences
		for database, tables := range subject.Databases {
			made.results[database] = s.rehearse(messages, tables)
		}
		if len(answers.postponed) == 0 {
			return made
		}
		answers.askPostponed(lookup, subject.Close)
	}
}

func (r *report) hasOldAnswers() bool {
	age := time.Since(r.answers.created)
	hasObstacle := r.hasNewObstacle(&report{})
	return age > maxAnswerAge || hasObstacle && age > maxObstacleAge
}

func (r *report) hasNewObstacle(previous *report) bool {
	for database, found := range r.results {
		for table := range found.obstacles {
			if _, isKnown := previous.results[database].obstacles[table]; !isKnown {
				return true
			}
		}
	}
	return false
}
