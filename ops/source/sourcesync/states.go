package sourcesync

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"postraft/ops/api"
)

// This file describes the sources of the cluster, as "postraft source list" shows them. Every node knows the definitions and the readers
// (Coordinator.site). But only a reader knows its progress, such as "1,200 entries, read at 12:00:05", because that changes with every
// sync. The leader asks for it regularly, and any other node on request.

// readerStates holds the answers of the readers at one moment. The zero value has none. It is immutable, so that a caller who has asked
// the readers keeps their answers, even if the Coordinator replaces or forgets its own meanwhile.
type readerStates struct {
	answered map[string]bool      // whether each reader has answered the last question, by server id
	progress map[string]progress  // by table
	since    map[string]time.Time // when this node began to ask about each table without a pause
}

// askReaders asks each reader for the progress of its sources, and stores and returns the answers. If ctx ends, the previous ones remain.
func (c *Coordinator) askReaders(ctx context.Context) *readerStates {
	known := c.site.Load()
	var readerIDs []string
	for _, shared := range known.sources {
		if reader, isAssigned := shared.reader(); isAssigned {
			readerIDs = append(readerIDs, reader.ID)
		}
	}
	answers := c.askEach(ctx, readerIDs, question{})
	if ctx.Err() != nil {
		return c.readers.Load()
	}
	// Of two concurrent calls, the older answers may be stored last. The next regular question replaces them.
	latest := c.readers.Load().withAnswers(known, answers)
	c.readers.Store(latest)
	return latest
}

// withAnswers returns the states after new answers, which are by server id. An unreachable reader has a nil answer, and its tables
// keep their last progress.
func (r *readerStates) withAnswers(known *site, answers map[string]*answer) *readerStates {
	answered := map[string]bool{}
	for id, answer := range answers {
		answered[id] = answer != nil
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
	return &readerStates{answered: answered, progress: latest, since: since}
}

func (r *readerStates) addProgress(state *api.SourceState) {
	latest := r.progress[state.Table]
	state.Since = cmp.Or(r.since[state.Table], time.Now())
	state.Read = latest.Read
	state.Entries = latest.Entries
	state.OldestAnswer = latest.OldestAnswer
	state.BusySeconds = latest.TotalBusy.Seconds()
	state.Every = cmp.Or(latest.Every, state.Every)
}

// states returns the state of each source in the cluster, sorted by table. It asks nobody, and never returns nil.
func (c *Coordinator) states(readers *readerStates) []api.SourceState {
	byTable := map[string]api.SourceState{}
	key := c.digestKey()
	known := c.site.Load()
	for table, shared := range known.sources {
		state := shared.describe()
		reader, _ := shared.reader()
		state.Definition = definitionID(key, cmp.Or(shared.assignment.Digest, reader.Digest))
		state.AccountAdvice = reader.AccountAdvice
		if err := shared.failure(); err != nil {
			state.Error = err.Error()
		}
		readers.addProgress(&state)
		byTable[table] = state
	}
	vanished := c.vanishedSources(known)
	for table, source := range vanished {
		state := api.SourceState{Table: table, Source: source, Error: vanishedError(table, vanished).Error(), Vanished: true}
		readers.addProgress(&state)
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
	return c.states(c.readers.Load())
}

// AskStates implements service.Sources. It asks the readers directly, and so works without a leader. Before Join it knows no source.
func (s *Syncer) AskStates(ctx context.Context) []api.SourceState {
	c := s.coordinator.Load()
	if c == nil {
		return []api.SourceState{}
	}
	c.update()
	readers := c.askReaders(ctx)
	return c.states(readers)
}
