// Package mirror keeps a conventional Postfix table on this host equal to a raft table, for programs
// that cannot use the proxymap service.
//
// A mirror consists of a text file and, for the types that need one, the database that postmap(1) or
// postalias(1) builds from it. Both are prepared in a temporary directory and then renamed, so a
// reader sees either the old or the new table, and a failed update changes nothing.
package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/tables"
)

// A Source provides the raft table of a Mirror. A client.Client is one, and so is a NodeSource.
type Source interface {
	Tables(ctx context.Context) ([]fsm.TableInfo, error)
	Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error
}

// A TextEditor is a Source whose target is a file of the operator, which should change as little as possible. Symbolic links to
// the files are followed, and each file keeps its permissions.
type TextEditor interface {
	// EditText returns the present text of the target, edited to have all entries of the table. If isEdited is false, the text is
	// generated as for any other Source.
	EditText(format dict.SourceOptions) (text []byte, isEdited bool)

	// AmendText returns the text to install, given the one from which the database has been built. It can add lines that must have no
	// effect until somebody runs postmap(1). It is not called for a target without a database.
	AmendText(built []byte, format dict.SourceOptions) []byte

	// Permissions returns the fields Mode, Owner and Like for writing the text or the database at path.
	Permissions(path string) safefile.Options
}

// NodeSource is the Source for the tables of the local node.
type NodeSource struct {
	tables.Node
}

// Run finds this by type assertion. Without it, a mirror would lag behind its table until the next poll.
var _ changeNotifier = NodeSource{}

// Tables implements Source. The digest of a table also changes whenever one of its bans becomes overdue.
func (n NodeSource) Tables(context.Context) ([]fsm.TableInfo, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	infos := state.Tables()
	for i, info := range infos {
		table, _ := state.Table(info.Name)
		overdue := 0
		for range table.OverdueBans(n.BanClock()) {
			overdue++
		}
		if overdue > 0 {
			infos[i].Digest = fmt.Sprintf("%s-%d", info.Digest, overdue)
		}
	}
	return infos, nil
}

// Entries implements Source. Like a lookup, it ignores overdue bans.
func (n NodeSource) Entries(ctx context.Context, name string, prefix []byte, emit func(key, value []byte) error) error {
	state, err := n.State()
	if err != nil {
		return err
	}
	table, exists := state.Table(name)
	if !exists {
		return fmt.Errorf("table %s: %w", name, dict.ErrNoTable)
	}
	entries := table.WithoutOverdueBans(n.BanClock()).Listing().Prefix(prefix)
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

func (n NodeSource) version(name string) uint64 {
	table, exists := n.FSM().State().Table(name)
	if !exists {
		return 0
	}
	return table.Version
}

func (n NodeSource) awaitChange(ctx context.Context, table string, seen uint64) {
	for ctx.Err() == nil {
		next := n.FSM().State().Index + 1
		if n.version(table) != seen {
			return
		}
		if err := n.FSM().WaitIndex(ctx, next); err != nil {
			<-ctx.Done() // If the node cannot apply entries any more, the caller must not spin.
		}
	}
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

	// Notes has the comments to write above entries, by key. It may be nil.
	Notes map[string]string

	// Warnings reports why the files are out of date or incomplete. Only Run needs it.
	Warnings *task.Warnings

	// Reloads is told of the changes of a file that Postfix reads once per process. If it is nil,
	// the mirror also gets no stamp.
	Reloads *Reloads

	Postmap   string        // path of postmap(1); empty means that of the installed Postfix
	ConfigDir string        // Postfix's configuration directory; empty means the default
	Poll      time.Duration // longest interval between checks; 0 means one second

	state     atomic.Pointer[api.MirrorState] // nil until the first check has finished
	writtenAt atomic.Pointer[time.Time]       // when Run has last replaced the files; nil if it never has

	mu          sync.Mutex    // guards publishedCh
	publishedCh chan struct{} // closed when state is set; nil while nobody waits

	// Only the goroutine that writes the files uses these.
	isStampDue bool // the stamp is missing or older than the text
	hadStamp   bool // a stamp has existed, so main.cf may name it
}

// CheckTarget returns an error of the kind api.BadData unless a Mirror can write tables of the
// target's type.
func CheckTarget(target dict.Name) error {
	if target.Type == "texthash" || dict.IsPattern(target.Type) {
		return nil
	}
	databaseTypes := dict.SingleFileDatabaseTypes() // Two files cannot be replaced atomically.
	if slices.Contains(databaseTypes, target.Type) {
		return nil
	}
	return api.Errorf(api.BadData, "a table of type %s cannot be mirrored: want %s, texthash, cidr, regexp or pcre",
		target.Type, strings.Join(databaseTypes, ", "))
}

// State returns the outcome of the latest check. It is safe for concurrent use.
func (m *Mirror) State() api.MirrorState {
	if state := m.state.Load(); state != nil {
		return *state
	}
	return api.MirrorState{Table: m.Table, Target: m.Target.String()}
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
		Advise("if it was dropped, find the version to restore with: postraft history %[1]s; "+
			"otherwise create it with: postraft table import %[1]s FILE (for an alias file add: --type aliases); "+
			"only if you are rebuilding the cluster, replace all tables instead: postraft snapshot restore FILE", m.Table)
}
