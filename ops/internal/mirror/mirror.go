// Package mirror keeps a conventional Postfix table on this host equal to a raft table, for programs
// that cannot use the proxymap service.
//
// A mirror consists of a text file and, for the types that need one, the database that postmap(1) or
// postalias(1) builds from it. Both are prepared in a temporary directory and then renamed, so a
// reader sees either the old or the new table, and a failed update changes nothing.
package mirror

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/task"
	"postraft/ops/tables"
)

const (
	defaultPollInterval = time.Second

	// pollsSkippedAfterFailure slows down the retries of a failed write, which may be expensive.
	pollsSkippedAfterFailure = 2
)

// A Source provides the raft table of a Mirror. A client.Client is one, and so is a NodeSource.
type Source interface {
	Tables(ctx context.Context) ([]fsm.TableInfo, error)
	Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error
}

// NodeSource is the Source for the tables of the local node.
type NodeSource struct {
	tables.Node
}

// Entries implements Source.
func (n NodeSource) Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error {
	entries, err := n.Node.Entries(table, prefix)
	if err != nil {
		return err
	}
	for key, value := range entries {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := emit(key, value); err != nil {
			return err
		}
	}
	return nil
}

// A Mirror maintains the files for one raft table. If somebody changes or removes the files, it
// writes them again. If the raft table is dropped, it leaves them as they are.
type Mirror struct {
	Table  string
	Target dict.Name // table type (see CheckTarget) and path of the text file
	Node   Source
	Logger *slog.Logger

	// Aliases selects the format of aliases(5), and postalias(1). An existing alias file keeps its
	// format even if this is false.
	Aliases bool

	// Notes may be nil. It is a pointer because a Mirror must stay comparable.
	Notes *Notes

	// Warnings reports why the files are out of date or incomplete. Only Run needs it.
	Warnings *task.Warnings

	// Reloads is told of the changes that Postfix reads only after a reload. It may be nil.
	Reloads *Reloads

	Postmap   string        // path of postmap(1); empty means that of the installed Postfix
	ConfigDir string        // Postfix's configuration directory; empty means the default
	Poll      time.Duration // interval between checks; 0 means one second

	state atomic.Pointer[api.MirrorState] // nil until the first check has finished
}

// Notes has the comments to write above entries.
type Notes struct {
	ByKey map[string]string
}

// of returns the note of an entry, or "" if there is none.
func (n *Notes) of(key []byte) string {
	if n == nil {
		return ""
	}
	return n.ByKey[string(key)]
}

// CheckTarget returns an error of the kind api.BadData unless a Mirror can write tables of the
// target's type.
func CheckTarget(target dict.Name) error {
	if target.Type == "texthash" || dict.IsPattern(target.Type) {
		return nil
	}
	// A dbm or sdbm table has two files, .pag and .dir, which cannot be replaced atomically.
	suffix := dict.DatabaseSuffix(target.Type)
	if suffix != "" && suffix != ".pag" {
		return nil
	}
	return api.Errorf(api.BadData, "a table of type %s cannot be mirrored: want lmdb, hash, btree, cdb, texthash, cidr, regexp or pcre",
		target.Type)
}

// State returns the outcome of the latest check. It is safe for concurrent use.
func (m *Mirror) State() api.MirrorState {
	if state := m.state.Load(); state != nil {
		return *state
	}
	return api.MirrorState{Table: m.Table, Target: m.Target.String()}
}

// Run keeps the files up to date until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	if m.Reloads != nil {
		defer m.Reloads.forget(m.Target)
	}
	var written *snapshot // nil unless the last write has succeeded
	pollsToSkip := 0
	task.Every(ctx, cmp.Or(m.Poll, defaultPollInterval), func() {
		if pollsToSkip > 0 {
			pollsToSkip--
			return
		}
		table, err := m.findTable(ctx)
		if m.state.Load() == nil && api.HasKind(err, api.Retry) {
			// The node is still starting, which its own status explains.
			return
		}
		if err == nil && (written == nil || !written.isCurrent(m.Target.Map, table)) {
			written, err = m.write(ctx, table)
			if err != nil {
				pollsToSkip = pollsSkippedAfterFailure
			}
		}
		if ctx.Err() == nil {
			m.recordResult(table, err)
		}
	})
}

// Write writes the files once.
func (m *Mirror) Write(ctx context.Context) error {
	table, err := m.findTable(ctx)
	if err != nil {
		return err
	}
	_, err = m.write(ctx, table)
	return err
}

// recordResult publishes the outcome of a check as the state and the warning of the Mirror.
func (m *Mirror) recordResult(table fsm.TableInfo, err error) {
	state := m.State()
	state.Current = err == nil
	if err != nil {
		state.Error = err.Error()
	} else {
		state.Error = ""
		state.Version = table.Version
	}
	m.state.Store(&state)

	m.Warnings.Report(task.Failure{
		Setting: "mirror",
		Effect:  fmt.Sprintf("%s is out of sync with table %s", m.Target, m.Table),
	}, err)
}

// findTable returns the description of the raft table, if it exists and suits the target.
func (m *Mirror) findTable(ctx context.Context) (fsm.TableInfo, error) {
	all, err := m.Node.Tables(ctx)
	if err != nil {
		return fsm.TableInfo{}, err
	}
	for _, table := range all {
		if table.Name != m.Table {
			continue
		}
		// Fixed keys fit any database type, but rules only fit their own type.
		hasRules := dict.IsPattern(table.Type) || dict.IsPattern(m.Target.Type)
		if hasRules && table.Type != m.Target.Type {
			return fsm.TableInfo{}, api.Errorf(api.BadData, "the raft table is of type %s", table.Type)
		}
		return table, nil
	}
	return fsm.TableInfo{}, api.Errorf(api.NotFound, "there is no such raft table, so %s is left unchanged", m.Target.Map).
		Advise("create it with: postraft table import %s FILE (for an alias file add: --type aliases)", m.Table)
}
