package ops

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// A Mirror keeps a Postfix table in a file of this host equal to a raft table. It writes the text file and, for types
// that need one, the database that postmap(1) makes of it.
//
// Both are written elsewhere and then renamed, so that a reader sees either the old or the new table. A run that
// fails changes nothing and is repeated. If somebody changes or removes the files, the Mirror writes them again. If the
// raft table is dropped, the files stay.
type Mirror struct {
	Table  string
	Target dict.Name // type (see CheckMirror) and path of the text file
	Node   MirrorSource
	Logger *slog.Logger

	// Aliases asks for the format of aliases(5), and for postalias(1). An alias file keeps its format without it too.
	Aliases bool

	Warnings *Warnings // says why the files are not equal to the table

	Postmap   string        // path of postmap(1); empty means that of the installed Postfix
	ConfigDir string        // configuration directory of Postfix; empty means postmap's default
	Poll      time.Duration // interval between checks of the table; 0 means 1 s

	databaseType string // the type as which Postfix opened Target at the last write

	state atomic.Pointer[MirrorState] // nil before the first run has ended
}

// A MirrorSource has the raft table of a Mirror. It is a Client, or MirrorNode.
type MirrorSource interface {
	Tables(ctx context.Context) ([]fsm.TableInfo, error)
	Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error
}

// MirrorNode is a node as a MirrorSource.
type MirrorNode struct{ tables.Node }

// Entries implements MirrorSource.
func (n MirrorNode) Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error {
	entries, err := n.Node.Entries(table, prefix)
	if err != nil {
		return err
	}
	for key, value := range entries {
		if err := cmp.Or(ctx.Err(), emit(key, value)); err != nil {
			return err
		}
	}
	return nil
}

// MirrorState is the state of a Mirror.
type MirrorState struct {
	Table   string `json:"table"`
	Target  string `json:"target"`          // type:path
	Current bool   `json:"current"`         // the files had the newest version at the last check
	Version uint64 `json:"version"`         // version of the table in the files; 0 if not known
	Error   string `json:"error,omitempty"` // why the last run failed
}

// CheckMirror returns an error of the kind BadData unless a Mirror can write tables of this type.
func CheckMirror(target dict.Name) error {
	suffix := dict.DatabaseSuffix(target.Type)
	// A dbm or sdbm table has two files, .pag and .dir, which cannot be replaced in one step.
	if suffix != "" && suffix != ".pag" || target.Type == "texthash" || dict.IsPattern(target.Type) {
		return nil
	}
	return Errorf(BadData, "a table of type %s cannot be kept: want lmdb, hash, btree, cdb, texthash, cidr, regexp or pcre",
		target.Type)
}

// State returns the state of the Mirror. It may be called from any goroutine.
func (m *Mirror) State() MirrorState {
	if s := m.state.Load(); s != nil {
		return *s
	}
	return MirrorState{Table: m.Table, Target: m.Target.String()}
}

// Run updates the files until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	digest, pause := "", 0  // digest of the table in the files; ticks until the next attempt
	var written mirrorFiles // the files as they were when they had that digest
	every(ctx, cmp.Or(m.Poll, time.Second), func() {
		if pause--; pause > 0 {
			return
		}
		info, err := m.findTable(ctx)
		if err == nil && (info.Digest != digest || !written.equal(m.files(m.Target.Map))) {
			if written, err = m.write(ctx, info); err != nil {
				digest, pause = "", 3 // a failed write may have been expensive
			} else {
				digest = info.Digest
			}
		}
		m.setResult(ctx, info, err)
	})
}

// Write writes the files once.
func (m *Mirror) Write(ctx context.Context) error {
	info, err := m.findTable(ctx)
	if err == nil {
		_, err = m.write(ctx, info)
	}
	return err
}

// setResult stores the result of a run.
func (m *Mirror) setResult(ctx context.Context, info fsm.TableInfo, err error) {
	if ctx.Err() != nil {
		return
	}
	s := m.State()
	if s.Current, s.Error = err == nil, ""; err != nil {
		s.Error = err.Error()
	} else {
		s.Version = info.Version
	}
	m.state.Store(&s)
	m.Warnings.Set(fmt.Sprintf("mirror: %s is not kept equal to table %s", m.Target, m.Table), err)
}

// findTable returns the description of the raft table.
func (m *Mirror) findTable(ctx context.Context) (fsm.TableInfo, error) {
	list, err := m.Node.Tables(ctx)
	if err != nil {
		return fsm.TableInfo{}, err
	}
	for _, t := range list {
		if t.Name != m.Table {
			continue
		}
		if rules := dict.IsPattern(t.Type) || dict.IsPattern(m.Target.Type); rules && t.Type != m.Target.Type {
			return t, Errorf(BadData, "the raft table is of type %s", t.Type)
		}
		return t, nil
	}
	return fsm.TableInfo{}, Errorf(NotFound, "there is no such raft table: %s stays as it is", m.Target.Map).
		Advise("make it with: postraft table import %s FILE (for an alias file add: --type aliases)", m.Table)
}
