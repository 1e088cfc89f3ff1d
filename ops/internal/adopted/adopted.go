// Package adopted warns when a file changes after its table was migrated to a raft table.
//
// Postfix no longer reads such a file. A generator or a person who still writes it gets no error, and
// mail to the new addresses bounces.
package adopted

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/private"
	"postraft/dict/tablefile"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// Config is the configuration of a Tracker.
type Config struct {
	StateFile string // keeps the records across restarts
	Logger    *slog.Logger

	// TableDigest returns the digest of a table, or "" if this node does not have the table.
	TableDigest func(table string) string

	// IsManaged reports whether the agent itself imports or writes a file, which then needs no
	// warning.
	IsManaged func(file api.AdoptedFile) bool
}

// A Tracker watches the adopted files of this relay. It is safe for concurrent use.
type Tracker struct {
	config Config

	mu       sync.Mutex             // guards the fields below
	records  map[string]record      // by table
	warnings map[string]api.Warning // by table

	changes map[string]change // by table; used only by Check
}

// A record describes a file at the last time when the table was known to have its entries.
type record struct {
	api.AdoptedFile
	stamp
}

// A change is a version of a file that differs from its record.
type change struct {
	stamp       stamp
	digest      string // of its entries; empty if they cannot be read
	tableDigest string // when the version was first seen
}

// Open returns a Tracker with the records of earlier runs.
func Open(config Config) *Tracker {
	t := &Tracker{
		config:   config,
		records:  map[string]record{},
		warnings: map[string]api.Warning{},
		changes:  map[string]change{},
	}
	var records []record
	data, err := os.ReadFile(config.StateFile)
	if err == nil {
		err = json.Unmarshal(data, &records)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		config.Logger.Warn("cannot read the list of adopted files; changes to them will go unnoticed", "file", config.StateFile, "err", err)
	}
	for _, r := range records {
		t.records[r.Table] = r
	}
	return t
}

// Record starts to track files in their current state. For each file that the agent cannot see, it
// returns the reason under the name of the table.
func (t *Tracker) Record(files []api.AdoptedFile) (failures map[string]string, err error) {
	failures = map[string]string{}
	var records []record
	for _, file := range files {
		current, err := stampOf(file.Path)
		if err != nil {
			failures[file.Table] = err.Error()
			continue
		}
		records = append(records, record{AdoptedFile: file, stamp: current})
	}
	return failures, t.save(records...)
}

// save adds or replaces records.
func (t *Tracker) save(records ...record) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		t.records[r.Table] = r
		delete(t.warnings, r.Table)
	}
	data, err := json.Marshal(sortedValues(t.records))
	if err != nil {
		return err
	}
	return private.WriteFile(t.config.StateFile, data)
}

// Digest returns the digest of the entries that a table has taken from a file, or "" if it was not
// adopted from that file.
func (t *Tracker) Digest(table, path string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, ok := t.records[table]
	if !ok || filepath.Clean(r.Path) != filepath.Clean(path) {
		return ""
	}
	return r.Digest
}

// Warnings returns the result of the last Check, sorted by table.
func (t *Tracker) Warnings() []api.Warning {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sortedValues(t.warnings)
}

// Check compares all files with their records. Calls must not overlap.
func (t *Tracker) Check(ctx context.Context) {
	t.mu.Lock()
	records := sortedValues(t.records)
	t.mu.Unlock()

	for _, r := range records {
		if ctx.Err() != nil {
			return
		}
		t.setWarning(r, t.hasDiverged(r))
	}
}

// hasDiverged reports whether a file has changed in a way that its table has not followed.
func (t *Tracker) hasDiverged(r record) bool {
	current, err := stampOf(r.Path)
	tableDigest := t.config.TableDigest(r.Table)
	// Removing the file or the table is how an operator says that it is no longer in use.
	if err != nil || tableDigest == "" || current == r.stamp || t.config.IsManaged(r.AdoptedFile) {
		return false
	}

	latest := t.changes[r.Table]
	if latest.stamp != current {
		latest = change{stamp: current, digest: digestOf(r.AdoptedFile), tableDigest: tableDigest}
		t.changes[r.Table] = latest
	}
	switch {
	case latest.digest == r.Digest:
		return false // The file was only touched, or its comments have changed.
	case latest.digest == tableDigest, latest.digest == "" && latest.tableDigest != tableDigest:
		// Somebody has imported the file. If it cannot be read, any later change of the table must count as that.
		r.stamp = current
		r.Digest = tableDigest
		if err := t.save(r); err != nil {
			t.config.Logger.Warn("cannot store the list of adopted files", "file", t.config.StateFile, "err", err)
		}
		return false
	default:
		return true
	}
}

func (t *Tracker) setWarning(r record, hasDiverged bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !hasDiverged {
		delete(t.warnings, r.Table)
		return
	}
	if _, isKnown := t.warnings[r.Table]; isKnown {
		return
	}
	warning := api.Warning{
		Kind:  api.WarnAdoptedFile,
		Table: r.Table,
		Text:  fmt.Sprintf("the adopted file %s differs from table %s", r.Path, r.Table),
		Since: time.Unix(0, t.changes[r.Table].stamp.Modified),
		Cause: "it was changed after the migration; " + advice(r.AdoptedFile),
	}
	t.warnings[r.Table] = warning
	t.config.Logger.Warn("adopted file has changed, but its table has not",
		"file", r.Path, "table", r.Table, "advice", advice(r.AdoptedFile))
}

// advice says how to make a table follow its file.
func advice(file api.AdoptedFile) string {
	const otherwise = "if the file is no longer in use, rename it"
	if file.Database != "" {
		return fmt.Sprintf("it is a database, which cannot be watched, so after each change run: "+
			"postmap -s %s | postraft table import %s -; %s", tablefile.ShellQuote(file.Database), file.Table, otherwise)
	}

	word := file.Table + "=" + file.Path
	if file.Type == dict.TypeAliases {
		word = file.Type + ":" + word
	}
	if strings.ContainsAny(word, dict.Separators) {
		word = "{" + word + "}"
	}
	text := fmt.Sprintf("%s; to import it whenever it changes, reload the agent with this in postraft.cf: watch_file = %s",
		otherwise, word)
	if file.Type == dict.TypeAliases {
		return fmt.Sprintf("newaliases does not update the table, so run: postraft table import --type aliases %s %s; %s",
			file.Table, tablefile.ShellQuote(file.Path), text)
	}
	return text
}

func stampOf(path string) (stamp, error) {
	info, err := os.Stat(path)
	if err != nil {
		return stamp{}, err
	}
	return stamp{Size: info.Size(), Modified: info.ModTime().UnixNano()}, nil
}

// digestOf returns the digest of the entries that Postfix would read from a file, or "" if they are
// unknown. The agent's user may not be allowed to read it.
func digestOf(file api.AdoptedFile) string {
	if file.Database != "" {
		return ""
	}
	// Without O_NONBLOCK, opening a FIFO would block.
	text, err := os.OpenFile(file.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer text.Close()
	info, err := text.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}

	typ, options := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: file.NoUTF8}.ForType(file.Type)
	content, _, err := pattern.Load(text, typ, options)
	if err != nil {
		return ""
	}
	return packed.DigestOf(content.All()).String()
}

// sortedValues returns the values of a map in the order of their keys.
func sortedValues[V any](byTable map[string]V) []V {
	var values []V
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		values = append(values, byTable[table])
	}
	return values
}
