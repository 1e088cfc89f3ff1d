package exporter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/tablefile"
	"postraft/fsm/packed"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/mirror"
)

// The files of an original table are written like those of a mirror: the database is built and counted in a temporary directory, and
// then both files are replaced atomically. Their previous content is saved first.

// A tableFile is the mirror.TextEditor for one original table.
type tableFile struct {
	*contents
	table *plan.Table

	databasePath string   // equals the path of the text if the table has no database
	permissions  filePair // those that the files should have
}

// Package mirror finds this by type assertion. Without it, the operator's file would lose its comments and its permissions.
var _ mirror.TextEditor = tableFile{}

// EditText implements mirror.TextEditor. A pattern table needs no edit, because its raft table has all lines of the file.
func (f tableFile) EditText(format dict.SourceOptions) (text []byte, isEdited bool) {
	if dict.IsPattern(f.table.Name.Type) {
		return nil, false
	}
	text, err := f.editOriginal(format, f.entries)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false
	}
	if err != nil {
		f.table.AddNote(fmt.Sprintf("its file is generated instead of edited, so its comments and its order remain only in the saved copy: %v", err))
		return nil, false
	}
	return text, true
}

// AmendText implements mirror.TextEditor. It restores the unmerged lines that must not reach the database.
func (f tableFile) AmendText(built []byte, format dict.SourceOptions) []byte {
	if len(f.unmerged.awaitingPostmap)+len(f.unmerged.commentedOut) == 0 {
		return built
	}
	text, err := f.editOriginal(format, withValues(f.entries, f.unmerged.awaitingPostmap))
	if err == nil {
		return text
	}
	// The text has been generated, so the lines have lost their places.
	for _, values := range []map[string][]byte{f.unmerged.awaitingPostmap, f.unmerged.commentedOut} {
		for _, key := range sortedKeys(values) {
			built = fmt.Appendf(built, "%s%s %s\n", disabledPrefix, key, values[key])
		}
	}
	return built
}

// editOriginal returns the text that is on disk, edited to have the given entries.
func (f tableFile) editOriginal(format dict.SourceOptions, entries *packed.Table) ([]byte, error) {
	text, err := os.ReadFile(f.table.Name.Map)
	if err != nil {
		return nil, err
	}
	text, err = disableEntries(text, format, f.unmerged.commentedOut)
	if err != nil {
		return nil, err
	}
	return editText(text, format, entries, f.notes)
}

// Permissions implements mirror.TextEditor.
func (f tableFile) Permissions(path string) safefile.Options {
	if adoptedfile.PermissionsOf(path).IsKnown() {
		return safefile.Options{} // An existing file keeps its own.
	}
	if path == f.table.Name.Map {
		return optionsForNewFile(f.permissions.text, f.databasePath)
	}
	return optionsForNewFile(f.permissions.database, f.table.Name.Map)
}

func (e *Export) writeFiles(ctx context.Context, t *plan.Table, databaseSuffix, configDir string) error {
	files := tableFile{contents: e.contents[t], table: t, databasePath: t.Name.Map + databaseSuffix}
	files.permissions = choosePermissions(e.permissionFactsOf(t, files.databasePath))
	if err := restrictFile(t, t.Name.Map, files.permissions.text); err != nil {
		return fmt.Errorf("keep the entries of %s private: %w", t.Name, err)
	}
	if err := restrictFile(t, files.databasePath, files.permissions.database); err != nil {
		return fmt.Errorf("keep the entries of %s private: %w", t.Name, err)
	}

	m := mirror.Mirror{
		Table:     t.RaftTable,
		Target:    t.Name,
		Node:      files,
		Logger:    slog.New(slog.DiscardHandler),
		ConfigDir: configDir,
		Aliases:   t.IsAliasFile,
		Notes:     files.notes,
	}
	staysBare := e.isBareDatabase(t)
	err := m.Write(ctx)
	if err == nil && staysBare {
		err = os.Remove(t.Name.Map)
	}
	if err != nil {
		return api.Errorf(api.Config, "write %s: %v", t.Name, err).
			Advise("fix the cause, or choose another table with --name TYPE:FILE=%s", t.RaftTable)
	}
	return nil
}

// backUpFiles copies the files of a table to a backup name, under which Postfix can still look up keys in them.
func (e *Export) backUpFiles(t *plan.Table, databaseSuffix string) error {
	backup := t.Name.Map + rollout.BackupSuffix()
	for _, suffix := range slices.Compact([]string{"", databaseSuffix}) {
		err := copyFile(t.Name.Map+suffix, backup+suffix)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
			continue // There is nothing to save, or a database of another type shares the text and has saved it.
		}
		if _, isLink := errors.AsType[*safefile.LinkError](err); isLink {
			resolved, _ := filepath.EvalSymlinks(t.Name.Map + suffix) // The file has just been read.
			choice := fmt.Sprintf("%s:%s=%s", t.Name.Type, strings.TrimSuffix(resolved, suffix), t.RaftTable)
			return api.Errorf(api.BadData, "save a copy of %s: %v", t.Name.Map+suffix, err).
				Advise("to write the table there, and have main.cf name that path, repeat the command with: --name %s", tablefile.ShellQuote(choice))
		}
		if err != nil {
			return fmt.Errorf("save a copy of %s: %w", t.Name.Map+suffix, err)
		}
		t.AddNote(fmt.Sprintf("the previous content of %s is saved in %s", t.Name.Map+suffix, backup+suffix))
	}
	return nil
}

// copyFile copies a file with its permissions and its time to a path that must be new.
func copyFile(from, to string) error {
	original, err := os.Open(from)
	if err != nil {
		return err
	}
	defer original.Close()
	info, err := original.Stat()
	if err != nil {
		return err
	}
	options := safefile.Options{IfExists: safefile.Fail, Like: from, ModTime: info.ModTime()}
	return safefile.WriteFunc(to, options, func(copied *os.File) error {
		_, err := io.Copy(copied, original)
		return err
	})
}

// checkWritten reads a table that was just written, and returns an error unless it has the wanted entries.
func (e *Export) checkWritten(ctx context.Context, t *plan.Table) error {
	if err := e.compareFile(ctx, t); err != nil {
		return err
	}
	if t.State == plan.Equal {
		return nil
	}

	written, err := load.Table(ctx, e.postfix, t.Name, e.revert.Settings.UTF8())
	if err != nil {
		return api.Errorf(api.Retry, "%s was written, but cannot be read: %v", t.Name, err)
	}
	differences, err := e.contents[t].differences(written)
	if err != nil {
		return err
	}
	var keys []string
	for _, change := range differences {
		keys = append(keys, string(change.Key))
	}
	return api.Errorf(api.Retry, "%s was written, but differs from the raft table %s in: %s", t.Name, t.RaftTable, verify.Abridge(keys)).
		Advise("change these entries, which the file format cannot represent, choose another type with --name, or accept that with --force")
}
