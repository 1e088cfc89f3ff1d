package sourcesync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
)

// readerStates holds the last answers of the readers. The zero value has none, and it is safe for concurrent use.
type readerStates struct {
	mu       sync.Mutex           // guards the fields below
	answered map[string]bool      // whether each reader has answered the last question, by server id
	progress map[string]progress  // by table
	since    map[string]time.Time // when this node began to ask about each table without a pause
}

// askReaders asks each reader for the progress of its sources.
func (c *Coordinator) askReaders(ctx context.Context) {
	known := c.site.Load()
	var readers []string
	for _, shared := range known.sources {
		if reader, isAssigned := shared.reader(); isAssigned {
			readers = append(readers, reader.ID)
		}
	}
	answers := c.askEach(ctx, readers, question{})
	if ctx.Err() == nil {
		c.readers.store(known, answers)
	}
}

// store takes the answers by server id. That of an unreachable reader is nil.
func (r *readerStates) store(known *site, answers map[string]*answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered = map[string]bool{}
	for id, answer := range answers {
		r.answered[id] = answer != nil
	}

	latest := map[string]progress{}
	since := map[string]time.Time{}
	for table, shared := range known.sources {
		since[table] = cmp.Or(r.since[table], time.Now())
		latest[table] = r.progress[table]
		if answer := answers[shared.assignment.Reader]; answer != nil && !answer.Progress[table].Read.IsZero() {
			latest[table] = answer.Progress[table]
		}
	}
	for table := range known.registrations {
		if _, isDefined := known.sources[table]; !isDefined {
			since[table] = cmp.Or(r.since[table], time.Now()) // The age of a source that has vanished keeps growing.
		}
	}
	r.progress = latest
	r.since = since
}

// forgetAnswers is called while the node does not ask regularly, so that it will not judge by old answers when it becomes the leader.
func (r *readerStates) forgetAnswers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answered = nil
	r.progress = nil
	r.since = nil
}

func (r *readerStates) hasAnswered(id string) (hasAnswered, wasAsked bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasAnswered, wasAsked = r.answered[id]
	return hasAnswered, wasAsked
}

// addProgress completes a state with the last answer about its table.
func (r *readerStates) addProgress(state *api.SourceState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	latest := r.progress[state.Table]
	state.Since = cmp.Or(r.since[state.Table], time.Now())
	state.Read = latest.Read
	state.Entries = latest.Entries
	state.OldestAnswer = latest.OldestAnswer
	state.BusySeconds = latest.TotalBusy.Seconds()
	state.Every = cmp.Or(latest.Every, state.Every)
}

// states returns the state of each source in the cluster, sorted by table. It asks nobody, and never returns nil.
func (c *Coordinator) states() []api.SourceState {
	byTable := map[string]api.SourceState{}
	maps.Copy(byTable, c.syncer.earlier.leaderSources())
	key := c.digestKey()
	for table, shared := range c.site.Load().sources {
		if c.syncer.earlier.leaderReads(table) {
			continue
		}
		state := shared.describe()
		reader, _ := shared.reader()
		state.Definition = definitionID(key, cmp.Or(shared.assignment.Digest, reader.Digest))
		state.AccountAdvice = reader.AccountAdvice
		if err := shared.failure(); err != nil {
			state.Error = err.Error()
		}
		c.readers.addProgress(&state)
		byTable[table] = state
	}
	for table, source := range c.vanishedSources(c.site.Load()) {
		state := api.SourceState{Table: table, Source: source, Error: vanishedError(table).Error(), Vanished: true}
		c.readers.addProgress(&state)
		byTable[table] = state
	}
	return sortedStates(byTable)
}

func sortedStates(byTable map[string]api.SourceState) []api.SourceState {
	states := []api.SourceState{}
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		states = append(states, byTable[table])
	}
	return states
}

// States returns the state of each source in the cluster, or nil if this node is not the leader. It asks nobody.
func (s *Syncer) States() []api.SourceState {
	c := s.coordinator.Load()
	if c == nil || c.node.LeaderID() != c.node.ID() {
		return nil
	}
	return c.states()
}

// LeaderStates implements service.Sources. With a Coordinator, it needs no leader.
func (s *Syncer) LeaderStates(ctx context.Context, node *cluster.Node) ([]api.SourceState, error) {
	c := s.coordinator.Load()
	if c == nil {
		if err := s.askEarlierLeader(ctx, node); err != nil {
			return nil, err
		}
		return sortedStates(s.earlier.leaderSources()), nil
	}
	c.update()
	c.askReaders(ctx)
	return c.states(), nil
}
