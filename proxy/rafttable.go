package proxy

// This file answers the five requests of proxymap(8) for a raft table. Reads are answered from this node's memory, and writes return when
// the cluster has committed them.

import (
	"context"
	"errors"

	"postraft/dict"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A raftTable is the backend of a raft table for one client. Its exported methods implement failover.StandIn.
type raftTable struct {
	session  *session
	name     string // as Postfix names it, such as raft:virtual
	raftName string // as the cluster names it, such as virtual
	handle   Table
	writes   WriteChecker
}

// open returns the flags of the table. It succeeds even if the table does not exist yet.
func (t *raftTable) open(r *request) (wire.Reply, error) {
	kind := t.handle.Kind()
	if kind == dict.Fixed && !t.IsUsable() {
		kind = t.session.server.patterns.presumedKind(t.name) // A table that is unavailable always reports Fixed.
	} else {
		t.session.rememberKind(t.name, kind)
	}
	flags := withKind(r.InstanceFlags, kind)

	// Since Postfix 3.11, a client leaves the check for UTF-8 to a server that sets UTF8Active.
	if r.Version == wire.Since311 && flags&dict.UTF8Request != 0 && t.session.service.SMTPUTF8 {
		flags |= dict.UTF8Active
	}
	return wire.Reply{Status: wire.OK, Flags: flags}, nil
}

// lookup returns the value of a key. It allocates nothing unless it fails.
func (t *raftTable) lookup(r *request, mode nonblock.Mode) (wire.Reply, error) {
	if !r.IsValidText(r.Key) {
		if mode == nonblock.NoWait {
			return wire.Reply{}, nonblock.ErrWouldBlock
		}
		t.warnOfInvalidKey()
		return wire.Reply{}, errInvalidKey
	}

	if merges := t.session.server.cfg.Merges; merges != nil && merges.IsMergeImminent(t.raftName) {
		if mode == nonblock.NoWait {
			return wire.Reply{}, nonblock.ErrWouldBlock
		}
		merges.AwaitMerge(t.raftName)
	}

	value, found, err := t.Find(&r.Request, mode)
	switch {
	case err == nil && !found:
		return wire.Reply{Status: wire.NoKey}, nil
	case err == nil && r.IsValidText(value):
		return wire.Reply{Status: wire.OK, Value: value}, nil
	case mode == nonblock.NoWait: // The lookup needs more time, or its failure must be logged.
		return wire.Reply{}, nonblock.ErrWouldBlock
	case err != nil:
		return t.failure(r, err), nil
	default:
		t.session.warn("value", t.name, "value that is not UTF-8, in table %s", t.name)
		return wire.Reply{Status: wire.Config}, nil
	}
}

// update stores a value. Like Postfix's own tables, it ignores a key or a value with the wrong encoding.
func (t *raftTable) update(r *request) (wire.Reply, error) {
	if !r.IsValidText(r.Key) {
		t.warnOfInvalidKey()
		return wire.Reply{Status: wire.OK}, nil
	}
	if !r.IsValidText(r.Value) {
		return wire.Reply{Status: wire.OK}, nil
	}
	if err := t.writes.CheckUpdate(t.raftName); err != nil {
		return t.failure(r, err), nil
	}
	key := t.Key(&r.Request)
	t.session.server.cursors.forget(t.cursorKey(), key)

	ctx, cancel := t.writeContext()
	defer cancel()
	err := t.handle.Update(ctx, key, r.Value)
	if errors.Is(err, dict.ErrNoTable) { // The table was dropped after the client had opened it.
		if err := t.handle.Create(ctx); err != nil {
			return t.failure(r, err), nil
		}
		err = t.handle.Update(ctx, key, r.Value)
	}
	if err != nil {
		return t.failure(r, err), nil
	}
	return wire.Reply{Status: wire.OK}, nil
}

// delete removes a key. Postfix's cache cleaner scans a table, and deletes the entries that have expired. Another host may have refreshed
// one in the meantime, so a key that the client has just scanned is deleted only if its value is unchanged.
func (t *raftTable) delete(r *request) (wire.Reply, error) {
	if !r.IsValidText(r.Key) {
		t.warnOfInvalidKey()
		return wire.Reply{Status: wire.OK}, nil
	}
	key := t.Key(&r.Request)
	if err := t.writes.CheckDelete(t.raftName, key); err != nil {
		return t.failure(r, err), nil
	}

	ctx, cancel := t.writeContext()
	defer cancel()
	var found bool
	var err error
	if seen, isScanned := t.session.server.cursors.lastSeen(t.cursorKey(), key); isScanned {
		found, err = t.handle.DeleteIf(ctx, key, seen)
	} else {
		found, err = t.handle.Delete(ctx, key)
	}
	if err != nil {
		return t.failure(r, err), nil
	}
	if !found {
		return wire.Reply{Status: wire.NoKey}, nil
	}
	return wire.Reply{Status: wire.OK}, nil
}

// sequence returns the first or the next entry, in the order of the keys.
func (t *raftTable) sequence(r *request) (wire.Reply, error) {
	cursors := t.session.server.cursors
	var after []byte
	if r.Function == wire.Next {
		last, atEnd := cursors.get(t.cursorKey())
		if atEnd {
			return wire.Reply{Status: wire.NoKey}, nil
		}
		after = last
	}

	key, value, found, err := t.handle.Next(after)
	if err != nil {
		return t.failure(r, err), nil
	}
	cursors.set(t.cursorKey(), key, value, !found)
	if !found {
		return wire.Reply{Status: wire.NoKey}, nil
	}
	return wire.Reply{Status: wire.OK, Key: key, Value: value}, nil
}

// IsUsable reports whether the table exists, and may answer on this node. A lookup of any key shows that.
func (t *raftTable) IsUsable() bool {
	_, _, err := t.handle.Lookup(nil)
	return err == nil
}

// Key returns the key of a request, folded to lower case if the client asks for that. The next call overwrites the result.
func (t *raftTable) Key(r *wire.Request) []byte {
	if r.Flags&dict.FoldFix == 0 || t.handle.Kind()&dict.Fixed == 0 {
		return r.Key
	}
	return appendFolded(t.session.keyBuffer[:0], r.Key, t.handle)
}

// appendFolded appends a key to dst, folded as the keys of a table are.
func appendFolded(dst, key []byte, table Table) []byte {
	if folder, ok := table.(dict.Folder); ok {
		return folder.AppendFold(dst, key)
	}
	return dict.AppendFold(dst, key)
}

// Find searches the table for the key of a lookup. With nonblock.NoWait, it fails unless that takes only microseconds.
//
// The flag NoRegSub makes a pattern table skip the rules that substitute text, such as $1. Like proxymap(8), Find obeys it only among the
// instance flags, which a lookup has since Postfix 3.11.
func (t *raftTable) Find(r *wire.Request, mode nonblock.Mode) (value []byte, found bool, err error) {
	key := t.Key(r)
	if mode == nonblock.NoWait {
		quick, ok := t.handle.(dict.QuickReader)
		if !ok {
			return nil, false, nonblock.ErrWouldBlock
		}
		return quick.LookupQuickly(key, r.InstanceFlags)
	}
	if reader, ok := t.handle.(dict.FlagReader); ok {
		return reader.LookupFlags(key, r.InstanceFlags)
	}
	return t.handle.Lookup(key)
}

func (t *raftTable) isMissing() bool {
	_, _, err := t.handle.Lookup(nil)
	return errors.Is(err, dict.ErrNoTable)
}

// create creates the table. A failure is only logged, because the next update tries again.
func (t *raftTable) create() {
	ctx, cancel := t.writeContext()
	defer cancel()
	if err := t.handle.Create(ctx); err != nil {
		t.session.warn("create", t.name, "cannot create table %s yet: %v", t.name, err)
	}
}

// failure logs an error of the table, and returns the reply for it. The status is Retry unless the error is known to last.
func (t *raftTable) failure(r *request, err error) wire.Reply {
	advice := ""
	if errors.Is(err, dict.ErrNoTable) {
		advice = "; postraft status shows how to create or restore it"
	}
	t.session.warn("failed", t.name, "%s in table %s failed: %v%s", r.Op, t.name, err, advice)

	isMisconfigured := errors.Is(err, dict.ErrConfig) || errors.Is(err, dict.ErrBadSource)
	if isMisconfigured && !errors.Is(err, dict.ErrRetry) {
		return wire.Reply{Status: wire.Config}
	}
	t.session.noteDeferral(r)
	return wire.Reply{Status: wire.Retry}
}

func (t *raftTable) warnOfInvalidKey() {
	t.session.warn("key", t.name, "ignored a key that is not UTF-8, for table %s", t.name)
}

func (t *raftTable) writeContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), min(t.session.server.cfg.WriteTimeout, t.handle.WriteWithin()))
}

func (t *raftTable) cursorKey() cursorKey {
	return cursorKey{service: t.session.service.Name, pid: t.session.pid, table: t.name}
}
