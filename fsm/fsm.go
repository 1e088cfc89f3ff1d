package fsm

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"postraft/fsm/internal/history"
	"postraft/fsm/internal/state"
)

// Options for New. The functions are called by the goroutines that apply entries and restore snapshots, so they must
// not block. Two goroutines may call OnApplied at the same time.
type Options struct {
	OnApplied func(index uint64) // the State of this index is now visible to readers
	OnFatal   func(error)        // this node cannot apply any more entries

	// MaxTableBytes limits the history: it shrinks when it and the tables together take more memory. The newest changes
	// of the tables are not counted, and may take as much again. Counted as by State.Size; 0 means no limit.
	MaxTableBytes int64

	Logger *slog.Logger // gets a warning for each HistoryLoss; nil means no log
}

// An FSM holds the current State and applies log entries to it. Only one goroutine at a time may restore or take
// snapshots, as raft does. All other methods may be called from any goroutine. If two goroutines apply the same entry,
// it takes effect once.
type FSM struct {
	opts  Options
	state atomic.Pointer[State]
	alarm state.Alarm

	tailHistory atomic.Pointer[History] // has the changes of the uncommitted tail; nil without one

	mu       sync.Mutex // guards the fields below
	sessions map[ID]session
	stages   map[ID]*stage
	fatal    error         // why this node cannot apply any more entries
	changed  chan struct{} // closed and replaced when a new State is published

	checkpoints []Checkpoint // ascending

	history history.Recorder

	itemsUsedCh   chan struct{} // see ItemsUsed
	noteItemsUsed func()        // closes itemsUsedCh; it may be called repeatedly
	usedLevel     atomic.Int64  // see noteLevel
}

// A LogEntry is an entry of raft's log.
type LogEntry struct {
	Index      uint64
	Term       uint64
	AppendedAt time.Time // by the clock of the leader
	Data       []byte    // a result of EncodeCommand

	// IsInternal marks an entry that raft writes for itself, such as a change of the membership. Its Data is ignored.
	IsInternal bool
}

// New returns an FSM without tables, at index 0.
func New(opts Options) *FSM {
	f := &FSM{
		opts:        opts,
		sessions:    map[ID]session{},
		stages:      map[ID]*stage{},
		changed:     make(chan struct{}),
		history:     history.NewRecorder(opts.MaxTableBytes, opts.Logger),
		itemsUsedCh: make(chan struct{}),
	}
	f.noteItemsUsed = sync.OnceFunc(func() { close(f.itemsUsedCh) })
	f.state.Store(state.New(0, 0, map[string]*Table{}))
	return f
}

// State returns the current State.
func (f *FSM) State() *State { return f.state.Load() }

// History returns the recent changes of all tables.
func (f *FSM) History() *History { return f.history.History }

// ItemsUsed returns a channel that is closed once the log or a snapshot has had a note, a temporary value or a single network. Such data
// needs a higher format of the data directory.
func (f *FSM) ItemsUsed() <-chan struct{} { return f.itemsUsedCh }

// CommitUsed reports whether the log has had a Commit or a command of a higher level.
func (f *FSM) CommitUsed() bool { return f.usedLevel.Load() >= commitLevel }

// BaseUsed reports whether the log or a snapshot has had a Base, or anything else of that level or a higher one.
func (f *FSM) BaseUsed() bool { return f.usedLevel.Load() >= baseLevel }

// noteLevel records that the data directory has something of a level, which decides the directory's format. The caller holds f.mu.
func (f *FSM) noteLevel(level int64) { f.usedLevel.Store(max(level, f.usedLevel.Load())) }

// Err returns why this node cannot apply any more entries, nil if it can.
func (f *FSM) Err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fatal
}

// Corruption returns an ErrCorruptMemory once any snapshot or standby copy of this FSM's tables has failed with one, and nil until then.
func (f *FSM) Corruption() error { return f.alarm.Err() }

// WaitIndex waits until the entry at index is applied. It fails when ctx ends, or when this node cannot apply any more
// entries.
func (f *FSM) WaitIndex(ctx context.Context, index uint64) error {
	for {
		f.mu.Lock()
		changed, err := f.changed, f.fatal
		f.mu.Unlock()
		if f.State().Index >= index {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for index %d, have %d: %w", index, f.State().Index, context.Cause(ctx))
		}
	}
}

// Outcome returns the result of an applied command. Only the last command of each session is remembered; ok is false
// for any other.
func (f *FSM) Outcome(id WriteID) (r Result, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, ok := f.sessions[id.Session]
	if !ok || s.seq != id.Seq {
		return Result{}, false
	}
	return s.result, true
}

// Stages returns the index of the last log entry of each stage that is neither committed nor aborted.
func (f *FSM) Stages() map[ID]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	indexes := make(map[ID]uint64, len(f.stages))
	for id, s := range f.stages {
		indexes[id] = s.index
	}
	return indexes
}

// Apply is ApplyBatch for one entry.
func (f *FSM) Apply(log *LogEntry) any { return f.ApplyBatch([]*LogEntry{log})[0] }

// ApplyBatch applies committed entries, and returns a response for each. The response to an entry with a command is its Result, or an
// error. Entries up to the index of the State are skipped: the node has replayed them before it started raft.
func (f *FSM) ApplyBatch(logs []*LogEntry) []any {
	responses := make([]any, len(logs))
	f.mu.Lock()
	b := f.newBatch()
	for i, log := range logs {
		responses[i] = f.applyEntryLocked(b, log)
	}
	f.publish(b.finish())
	fatal := f.fatal
	f.mu.Unlock()

	if f.opts.OnApplied != nil {
		f.opts.OnApplied(f.State().Index)
	}
	if fatal != nil && f.opts.OnFatal != nil {
		f.opts.OnFatal(fatal)
	}
	return responses
}

// applyEntryLocked adds one log entry to a batch, and returns the response for raft. After an entry that it cannot decode, it applies
// no other, because the tables would then differ from those of the other nodes.
func (f *FSM) applyEntryLocked(b *batch, log *LogEntry) (response any) {
	if f.fatal != nil {
		return f.fatal
	}
	if log.Index <= b.index {
		return nil
	}
	if !log.IsInternal {
		command, err := DecodeCommand(log.Data)
		if err != nil {
			f.fatal = fmt.Errorf("apply entry %d of term %d: %w", log.Index, log.Term, err)
			return f.fatal
		}
		b.index, b.time = log.Index, log.AppendedAt
		response = b.applyOnce(&command)
		f.history.ForgetFallbacks(b.index, b.isFallback)
		f.history.FinishEntry(b.index, b.time)
	}
	b.index, b.term = log.Index, log.Term
	if b.index%checkpointEvery == 0 {
		f.keepCheckpointLocked(b.finish())
	}
	return response
}

// publish makes s the current State. The caller holds f.mu.
func (f *FSM) publish(s *State) {
	f.history.FitBeside(s.Size())
	f.state.Store(state.WithAlarm(s, &f.alarm))
	if !s.HasUncommittedTail() {
		f.tailHistory.Store(nil)
	}
	close(f.changed)
	f.changed = make(chan struct{})
}
