package tables

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// maxDiffAttempts is how often an import sends only the difference. Each attempt fails if somebody else writes to the
// table meanwhile. After that, the import sends the whole table.
const maxDiffAttempts = 4

// ErrChanged says that an entry or a table is not what the caller has seen.
var ErrChanged = errors.New("it has changed meanwhile")

// ErrNothing says that an import has no entries for a new table.
var ErrNothing = errors.New("there is no such table yet, and the source has neither an entry nor a comment")

// ImportOptions are the options of an import.
type ImportOptions struct {
	Type   string // of the table, if the import creates it; empty means dict.TypeHash
	Merge  bool   // keep entries that are not in the import
	DryRun bool   // only count what would change

	// NoUTF8 gives the table the setting of that name, and UTF8 takes it away. With neither, the table stays as it is. The keys
	// must be folded to fit. A pattern table ignores both.
	NoUTF8, UTF8 bool

	// Force allows the import to remove more entries than the settings of the table permit, to add entries that
	// dict.CheckUseful refuses, and keys that look like rules of a pattern table. Without it, the error is fsm.ErrTooMuch or
	// dict.ErrBadSource.
	Force bool

	// MayBeEmpty allows the import to create a table without entries, as Force does. Without it, the error is ErrNothing: what
	// makes the entries may have failed, and "not found" would be the answer for every key.
	MayBeEmpty bool

	// Digest is the digest of the entries, as in fsm.TableInfo; empty means unknown. If the table already has it, the
	// entries are not read.
	Digest string

	IfDigest string // the digest that the table must have now; empty means any. Otherwise the error is ErrChanged

	// Accept gets the digest that the table has now, or "" if there is no table. If it returns false, the error is ErrChanged.
	// It is ErrChanged too if somebody else creates the table meanwhile. Version 1.0 refuses such a creation.
	Accept func(digest string) bool

	// IfVersion is the version that the table must have now, 0 if it must not exist; nil means any. Otherwise the error is
	// ErrChanged. If somebody else creates the table during the import, the import may replace it. ImportResult.Was then has its
	// version.
	IfVersion *uint64

	// NewVersion gives the table a new version even if nothing differs, so that imports with an older IfVersion fail. It has no
	// effect on an empty table and on a pattern table.
	NewVersion bool

	Way fsm.Way // for the history; zero means fsm.WayImport

	settings dict.Settings // used if the import creates the table
	isCopy   bool          // another cluster has accepted the entries, so they may be empty or look like rules
}

func (o ImportOptions) conditional() bool {
	return o.IfDigest != "" || o.IfVersion != nil || o.Accept != nil
}

// accepts reports whether a table, or nil for none, meets the conditions of the import.
func (o ImportOptions) accepts(t *fsm.Table) bool {
	digest, version := "", uint64(0)
	if t != nil {
		digest, version = t.Digest().String(), t.Version
	}
	return (o.IfDigest == "" || o.IfDigest == digest) && (o.IfVersion == nil || *o.IfVersion == version) &&
		(o.Accept == nil || o.Accept(digest))
}

// refolds reports whether the import changes how the keys of a table are folded.
func (o ImportOptions) refolds(t *fsm.Table) bool {
	return !dict.IsPattern(t.Type) && o.TakesBytes(t.Settings) != t.Settings.NoUTF8
}

// TakesBytes reports whether a table with these settings has NoUTF8 after the import.
func (o ImportOptions) TakesBytes(now dict.Settings) bool { return o.NoUTF8 || now.NoUTF8 && !o.UTF8 }

// An ImportResult counts the entries of an import.
type ImportResult struct {
	Table     string `json:"table"`
	Added     int    `json:"added"`
	Changed   int    `json:"changed"`
	Removed   int    `json:"removed"`
	Unchanged int    `json:"unchanged"`
	Version   uint64 `json:"version"`         // of the table after the import
	Was       uint64 `json:"was"`             // version before the import; 0 if there was no table
	Index     uint64 `json:"index,omitempty"` // a node whose tables have applied it shows the import; 0 after a dry run
	DryRun    bool   `json:"dry_run"`
	Refused   string `json:"refused,omitempty"` // only after a dry run: why the import would be refused
	NoUTF8    bool   `json:"no_utf8,omitempty"` // repeats ImportOptions.NoUTF8
}

// Import replaces the content of a table with entries, whose keys must be in strictly ascending order. With Merge, it
// adds the entries to the table. Readers on all nodes see either the old or the new table. Import creates the table if
// necessary, and writes nothing if nothing differs. If the table has expire-after, each of the entries counts as written now.
//
// If entries end too early, ctx must end before that. Otherwise Import would take half a table for a whole one.
//
// Import first packs the entries. It then stages the difference to the current table, or the whole table if the
// difference is more than half of it.
func (n Node) Import(ctx context.Context, name string, opts ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (ImportResult, error) {
	opts.Type, opts.Way = cmp.Or(opts.Type, dict.TypeHash), cmp.Or(opts.Way, fsm.WayImport)
	if err := errors.Join(dict.CheckTableName(name), dict.CheckTableType(opts.Type)); err != nil {
		return ImportResult{}, err
	}
	result, err := n.importEntries(ctx, name, opts, entries)
	if err != nil {
		return ImportResult{}, fmt.Errorf("import into table %s: %w", name, err)
	}
	result.Table, result.DryRun, result.NoUTF8 = name, opts.DryRun, opts.NoUTF8
	if !opts.DryRun {
		result.Index = n.FSM().State().Index
	}
	return result, nil
}

func (n Node) importEntries(ctx context.Context, name string, opts ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (result ImportResult, err error) {
	if opts.Merge && dict.IsPattern(opts.Type) {
		return result, fmt.Errorf("%w: a pattern table cannot be merged, because the order of its rules matters", dict.ErrBadSource)
	}
	if n.limited() && opts.Accept == nil { // an import with a condition sends only the difference, so other keys stay
		opts.Accept = func(string) bool { return true }
	}
	if opts.Digest != "" && opts.Accept == nil {
		if err := n.Barrier(ctx); err != nil {
			return result, err
		}
		if t, ok := n.FSM().State().Table(name); ok && t.Type == opts.Type && !opts.refolds(t) && t.Digest().String() == opts.Digest {
			if !opts.DryRun {
				err = n.refresh(ctx, name, opts.Way, t.Table)
			}
			return ImportResult{Unchanged: t.Len(), Version: t.Version, Was: t.Version}, err
		}
	}
	if opts.Way == fsm.WayRestore { // a former version has the keys of all domains
		entries = n.own(name, entries)
	}
	next, err := build(ctx, entries)
	switch {
	case err != nil:
	case dict.IsPattern(opts.Type):
		err = pattern.CheckEntries(opts.Type, next.All())
	case !opts.Force && !opts.isCopy:
		err = dict.CheckNoRules(next.All(), next.Len())
	}
	if err == nil {
		err = n.checkOwn(name, next)
	}
	if err != nil {
		return result, err
	}
	var repeated *packed.Table // the entries, if those that the table has already must be written again
	if t, ok := n.FSM().State().Table(name); ok && t.Settings.ExpireAfter > 0 && !opts.DryRun {
		repeated = next
	}
	for attempt := 1; ; attempt++ {
		allowDiff := attempt <= maxDiffAttempts || opts.conditional()
		if result, err = n.importPacked(ctx, name, opts, &next, allowDiff); !errors.Is(err, fsm.ErrConflict) {
			break
		}
	}
	if err == nil && repeated != nil {
		err = n.refresh(ctx, name, opts.Way, repeated)
	}
	return result, err
}

// importPacked compares the table with next, and replaces it if they differ. With allowDiff, it may send only what differs.
// In that case, the error is fsm.ErrConflict if somebody else has written to the table since the comparison, and next can be
// used again. When it sends the whole table, it sets next to nil to free the memory.
func (n Node) importPacked(ctx context.Context, name string, opts ImportOptions, next **packed.Table,
	allowDiff bool) (result ImportResult, err error) {
	if err := n.Barrier(ctx); err != nil { // the comparison must see every write that was answered while the entries were read
		return result, err
	}
	table, exists := n.FSM().State().Table(name)
	if n.limited() && (!exists || dict.IsPattern(table.Type) || opts.refolds(table)) {
		return result, n.otherDomain("it cannot create a table, or change how a table folds its keys")
	}
	if table = n.Part(name, table); !opts.accepts(table) {
		return result, ErrChanged
	}
	var old *packed.Table // nil means an empty table
	if exists {
		if table.Type != opts.Type {
			return result, fmt.Errorf("%w: it is of type %s", fsm.ErrExists, table.Type)
		}
		old, result.Version, result.Was = table.Table, table.Version, table.Version
	}
	refold := exists && opts.refolds(table)
	if refold && opts.Merge {
		return result, fmt.Errorf("%w: a merge cannot change how keys are folded; import the whole table", dict.ErrBadSource)
	}
	size, useless := result.compare(old, *next, opts.Merge)
	if err := opts.checkLimits(&result, table, *next, useless); err != nil {
		return result, err
	}
	same := exists && !refold && result.Added+result.Changed+result.Removed == 0
	if opts.DryRun || same && (!opts.NewVersion || old.Len() == 0 || dict.IsPattern(opts.Type)) {
		return result, nil
	}
	var loads []load
	var commit fsm.StageCommit
	if exists && !refold && allowDiff && !dict.IsPattern(opts.Type) && (size <= (*next).Bytes()/2 || opts.conditional()) {
		commit.IfVersion = table.Version
		if same { // write the first entry again, which gives the table a new version
			first, _, _ := old.Cursor().Next()
			rest := old.Edit()
			rest.Delete(first)
			old = rest.Table()
		}
		loads, err = diffLoads(name, opts, old, *next)
	} else {
		loads = []load{{name: name, typ: opts.Type, table: *next}}
		*next = nil
		if !exists {
			loads[0].settings, commit.MustNotExist = opts.settings, opts.Accept != nil
		} else if opts.conditional() {
			commit.IfVersion = table.Version
		}
		if refold { // keys and setting change in one step
			loads[0].settings, commit.Restore = table.Settings, true
		}
		loads[0].settings.NoUTF8 = !dict.IsPattern(opts.Type) && opts.TakesBytes(loads[0].settings)
		commit.Merge = opts.Merge
		if was := result.Was; !opts.Force && !opts.Merge {
			commit.CheckedVersion = &was
		}
	}
	if err != nil {
		return result, err
	}
	r, err := n.stage(ctx, loads, opts.Way, commit)
	if *next == nil && errors.Is(err, fsm.ErrConflict) { // a whole table with a condition; it cannot be sent twice
		err = ErrChanged
	} else if commit.MustNotExist && errors.Is(err, cluster.ErrRefused) {
		err = fmt.Errorf("%w; until all relays are upgraded, make the table with: postraft table import", err)
	}
	result.Version, result.Was = r.Index, r.PreviousVersion
	return result, err
}

// compare counts what the import changes. It returns the total size of the changed keys and their new values, and how many of
// these entries dict.CheckUseful refuses.
func (r *ImportResult) compare(old, next *packed.Table, merge bool) (size int64, useless int) {
	for c := range fsm.Diff(old, next) {
		if c.New != nil && dict.CheckUseful(c.Key, c.New) != nil {
			useless++
		}
		switch {
		case c.New == nil && merge:
			continue
		case c.New == nil:
			r.Removed++
		case c.Old == nil:
			r.Added++
		default:
			r.Changed++
		}
		size += int64(len(c.Key) + len(c.New))
	}
	r.Unchanged = next.Len() - r.Added - r.Changed
	return size, useless
}

// diffLoads returns a load with the entries that the import adds or changes. If it removes entries, a second load has
// their keys.
func diffLoads(name string, opts ImportOptions, old, next *packed.Table) (loads []load, err error) {
	for _, removed := range []bool{false, true} {
		part, err := packed.Build(func(yield func(key, value []byte) bool) {
			for c := range fsm.Diff(old, next) {
				if (c.New == nil) == removed && !yield(c.Key, c.New) {
					return
				}
			}
		})
		if err != nil {
			return nil, err
		}
		if !removed || part.Len() > 0 && !opts.Merge {
			loads = append(loads, load{name: name, typ: opts.Type, table: part})
		}
	}
	return loads, nil
}

// checkLimits returns an error if the settings of the table do not allow the import. After a dry run, it stores the error
// in result.Refused instead. table is nil if it does not exist. next is the new content, and useless as compare returns it.
func (o ImportOptions) checkLimits(result *ImportResult, table *fsm.Table, next *packed.Table, useless int) (err error) {
	isNew := table == nil
	if isNew {
		table = &fsm.Table{Table: &packed.Table{}, Type: o.Type}
	}
	removed, entries := result.Removed, table.Len()
	if dict.IsPattern(table.Type) {
		removed, entries = table.CountRemoved(next)
		useless = 0 // an entry with an empty value is an empty line
	}
	limit, after := table.Settings.MaxEntries, table.Len()+result.Added-result.Removed
	if useless > 0 && !o.Force && !o.isCopy {
		err = fmt.Errorf("%w: new entries with an empty key or value, for which Postfix defers mail: %d; correct them, or import "+
			"with --force", dict.ErrBadSource, useless)
	} else if isNew && !o.Force && !o.MayBeEmpty && isBlank(next) {
		err = fmt.Errorf("%w; the command that wrote it may have failed; to have an empty table, run: "+
			"postraft table create NAME --type %s", ErrNothing, o.Type)
	} else if reason := table.Settings.TooMuchRemoved(removed, entries); reason != "" && !o.Force {
		advice := "set how much may go: postraft table set NAME --max-removal"
		if o.Way != fsm.WayServer { // a source would undo an import
			advice = "import with --force if it is right, or " + advice
		}
		err = fmt.Errorf("%w: %s; %s", fsm.ErrTooMuch, reason, advice)
	} else if limit > 0 && result.Added > 0 && int64(after) > limit {
		err = fmt.Errorf("%w: it would have %d entries, and its max-entries is %d", cluster.ErrRefused, after, limit)
	}
	if err != nil && o.DryRun {
		result.Refused, err = err.Error(), nil
	}
	return err
}

// isBlank reports whether a table has no entry, or only the empty lines of a pattern table.
func isBlank(t *packed.Table) bool {
	for _, value := range t.All() {
		if len(bytes.Trim(value, dict.Blanks)) > 0 {
			return false
		}
	}
	return true
}
