package commit

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/dict/base/wait"
	"postraft/fsm"
	"postraft/fsm/packed"
)

const (
	// ChunkBytes limits the size of a log entry with staged data. Only a single larger block may
	// exceed it. A follower receives an entry of more than 256 KiB into a growing buffer, and
	// copies it each time the buffer grows.
	ChunkBytes = 248 << 10

	// partOverhead is the estimated size of a part without its name and blocks.
	partOverhead = 64

	// abortTimeout limits the attempt to discard a failed stage.
	abortTimeout = 2 * time.Second

	// stallTime is how long another stage may go without a chunk while it keeps this one from getting memory. A sender has all its
	// entries before it begins, so it never pauses.
	stallTime = 2 * time.Second
)

var errStageLost = fmt.Errorf("%w: the leader did not confirm a part of the change in time", clustererr.ErrNoLeader)

// A stage is a change that may be too large for one log entry. Its parts are sent in chunks, which the state machine keeps aside
// until the final command applies them atomically.
type stage struct {
	id       fsm.ID
	parts    []part               // consumed by sendStage: each block is released once it is sent
	bases    map[string]*fsm.Base // by table name
	final    fsm.Body
	versions map[string]uint64 // that the tables must have, besides the conditions of final
}

// A part is staged content for one table.
type part struct {
	table    string
	typ      string
	settings dict.Settings // used if the table is created or restored
	entries  *packed.Table
	items    *packed.Table // see fsm.TypeItems; may be nil
}

func (c *Change) newStage() *stage {
	s := &stage{versions: c.requiredVersions(), bases: c.Bases}
	rand.Read(s.id[:])
	return s
}

// isUnconditional reports whether the stage is one that cannot conflict.
func (s *stage) isUnconditional() bool {
	commit, isWhole := s.final.(*fsm.StageCommit)
	return isWhole && commit.IfVersion == 0 && !commit.MustNotExist && len(s.versions) == 0
}

// purpose says for what the stage would need newer nodes, if the cluster refused it. The stage must not have been sent yet.
func (s *stage) purpose() string {
	commit, isWhole := s.final.(*fsm.StageCommit)
	switch {
	case slices.ContainsFunc(s.parts, func(p part) bool { return p.items != nil }):
		return "use notes, temporary entries and single networks"
	case !isWhole:
		return "change several entries atomically"
	case commit.MustNotExist:
		return "create a table conditionally"
	default:
		return "make this change"
	}
}

// size returns the bytes of memory that the parts take as tables. The stage must not have been sent yet.
func (s *stage) size() int64 {
	var size int64
	for _, part := range s.parts {
		size += fsm.SizeOf(part.typ, part.entries)
		if part.items != nil {
			size += fsm.SizeOf(fsm.TypeItems, part.items)
		}
	}
	return size
}

// sendStage sends the chunks of a stage and then its final command. If any step fails, the tables do not change.
func (l Log) sendStage(ctx context.Context, way fsm.Way, s *stage) (fsm.Result, error) {
	size := s.size()
	if err := l.sendChunks(ctx, s); err != nil {
		l.abortStage(s.id)
		if full, isFull := errors.AsType[*cluster.FullError](err); isFull {
			// The node knows only the chunk that it has refused.
			return fsm.Result{}, &cluster.FullError{Memory: full.Memory, Needed: max(size, full.Needed)}
		}
		if errors.Is(err, dict.ErrUnknownOutcome) {
			// Whatever has become of the chunk, the tables do not change without the final command.
			return fsm.Result{}, errStageLost
		}
		return fsm.Result{}, err
	}
	result, err := l.ApplyIf(ctx, way, s.versions, s.final)
	if err != nil && !errors.Is(err, dict.ErrUnknownOutcome) {
		l.abortStage(s.id)
	}
	return result, err
}

// sendChunks sends the parts of a stage in log entries of about ChunkBytes.
func (l Log) sendChunks(ctx context.Context, s *stage) error {
	w := &chunkWriter{log: l, chunk: &fsm.StageChunk{ID: s.id, Number: 1}}

	if err := w.sendBases(ctx, s.bases); err != nil {
		return err
	}
	// The items precede the entries, so that a cluster that does not support them refuses before it has received a large table.
	for i := range s.parts {
		part := &s.parts[i]
		if part.items == nil {
			continue
		}
		blocks := part.items.Drain()
		part.items = nil
		if err := w.add(ctx, fsm.StagePart{Table: part.table, Type: fsm.TypeItems}, blocks); err != nil {
			return err
		}
	}
	for i := range s.parts {
		part := &s.parts[i]
		blocks := part.entries.Drain()
		part.entries = nil
		if err := w.add(ctx, fsm.StagePart{Table: part.table, Type: part.typ, Settings: part.settings}, blocks); err != nil {
			return err
		}
	}
	return w.flush(ctx)
}

// A chunkWriter collects blocks in a chunk, and sends the chunk when it is full.
type chunkWriter struct {
	log   Log
	chunk *fsm.StageChunk // not sent yet
	size  int             // of chunk, in bytes
}

// sendBases sends bases as the first chunks of a stage.
func (w *chunkWriter) sendBases(ctx context.Context, bases map[string]*fsm.Base) error {
	if len(bases) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(bases)) {
		if err := w.add(ctx, fsm.StagePart{Table: name, Type: fsm.TypeBase}, bases[name].Records().Blocks()); err != nil {
			return err
		}
	}
	return w.flush(ctx)
}

func (w *chunkWriter) add(ctx context.Context, header fsm.StagePart, blocks iter.Seq[[]byte]) error {
	w.chunk.Parts = append(w.chunk.Parts, header)
	w.size += len(header.Table) + partOverhead
	for block := range blocks {
		if w.size+len(block) > ChunkBytes && w.size > partOverhead {
			if err := w.flush(ctx); err != nil {
				return err
			}
			// A part without a name continues the previous table.
			w.chunk.Parts = make([]fsm.StagePart, 1)
		}
		last := &w.chunk.Parts[len(w.chunk.Parts)-1]
		last.Blocks = append(last.Blocks, bytes.Clone(block))
		w.size += len(block)
	}
	return nil
}

// flush sends the chunk, and begins the next one.
func (w *chunkWriter) flush(ctx context.Context) error {
	if err := w.log.sendChunk(ctx, w.chunk); err != nil {
		return err
	}
	w.chunk = &fsm.StageChunk{ID: w.chunk.ID, Number: w.chunk.Number + 1}
	w.size = 0
	return nil
}

// sendChunk sends one chunk. If there is no memory for it, the stages of senders that have crashed make way.
func (l Log) sendChunk(ctx context.Context, chunk *fsm.StageChunk) error {
	_, err := l.ApplyIf(ctx, fsm.WayUnknown, nil, chunk)
	if !errors.Is(err, dict.ErrFull) {
		return err
	}
	others := l.Node.FSM().Stages()
	delete(others, chunk.ID)
	if len(others) == 0 {
		return err
	}

	if !wait.Sleep(ctx, stallTime) {
		return err
	}
	// The barrier proves that a live sender would have got its chunks through.
	if err := l.Node.Barrier(ctx); err != nil {
		return err
	}
	for id, lastIndex := range l.Node.FSM().Stages() {
		if others[id] == lastIndex {
			l.abortStage(id)
		}
	}
	_, err = l.ApplyIf(ctx, fsm.WayUnknown, nil, chunk)
	return err
}

// abortStage discards the chunks of a stage. If that fails, the leader discards them after a timeout.
func (l Log) abortStage(id fsm.ID) {
	// The context of the change may already have ended.
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()
	l.Node.Apply(ctx, &fsm.Command{Body: &fsm.StageAbort{ID: id}})
}
