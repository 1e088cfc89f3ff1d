package mirror

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/stamp"
	"postraft/proxy/postcmd"
)

const (
	// writeTimeout limits one update of the files.
	writeTimeout = 10 * time.Minute

	// defaultMode is the mode of files that did not exist before.
	defaultMode fs.FileMode = 0o644
)

// A snapshot records what a successful write has produced, so that a later change of either the
// table or the files can be detected.
type snapshot struct {
	digest string                 // of the entries in the files; empty if it is unknown
	noUTF8 bool                   // the table's setting, which decides how the entries are written
	files  map[string]fs.FileInfo // by the suffix that follows the path of the text file
}

// isCurrent reports whether the table and the files are unchanged since the snapshot, and Postfix still opens those files.
func (s *snapshot) isCurrent(opened dict.Name, table fsm.TableInfo) bool {
	if table.Digest != s.digest || table.Settings.NoUTF8 != s.noUTF8 || s.files[dict.DatabaseSuffix(opened.Type)] == nil {
		return false
	}
	for suffix, written := range s.files {
		current, err := os.Stat(opened.Map + suffix)
		if err != nil || !fsutil.Unchanged(written, current) {
			return false
		}
	}
	return true
}

// write replaces the text file and the database with the current content of the table.
func (m *Mirror) write(ctx context.Context, table fsm.TableInfo) (*snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	path := m.Target.Map
	if err := fsutil.CheckWritable(filepath.Dir(path)); err != nil {
		return nil, err
	}
	// Postfix 3.11 can redirect hash and btree to another database type.
	databaseType, err := postcmd.AskDatabaseType(ctx, m.ConfigDir, m.Target)
	if err != nil {
		return nil, fmt.Errorf("ask Postfix for the type of the database: %w", err)
	}
	if err := CheckTarget(dict.Name{Type: databaseType, Map: path}); err != nil {
		return nil, err
	}

	tempDir, err := makeTempDir(path)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tempDir)
	tempPath := filepath.Join(tempDir, filepath.Base(path))

	suffixes, omitted, err := m.build(ctx, table, dict.Name{Type: databaseType, Map: tempPath})
	if err != nil {
		return nil, err
	}
	digest, err := m.digestOfRead(ctx, table)
	if err != nil {
		return nil, err
	}
	files, err := m.publish(ctx, tempPath, suffixes)
	if err != nil {
		return nil, err
	}
	m.Logger.Info("mirror written", "table", m.Table, "target", m.Target.String(), "entries", table.Entries, "version", table.Version)
	m.reportOmissions(omitted)
	return &snapshot{digest: digest, noUTF8: table.Settings.NoUTF8, files: files}, nil
}

// digestOfRead returns the digest of the entries that were read since the table had the description before.
//
// A Source describes a table and yields its entries in separate calls. Only an unchanged version proves that both came from the same
// state, because a digest returns to its value when a change is undone. Without that proof the digest is empty, so the next check
// writes the files again. The entries are still those of one state, which is worth installing if the table never rests.
func (m *Mirror) digestOfRead(ctx context.Context, before fsm.TableInfo) (string, error) {
	after, err := m.findTable(ctx)
	switch {
	case err != nil:
		return "", err
	case after.Settings.NoUTF8 != before.Settings.NoUTF8:
		return "", api.Errorf(api.Retry, "the folding of the table's keys changed while it was read")
	case after.Version != before.Version:
		return "", nil
	default:
		return before.Digest, nil
	}
}

// makeTempDir creates an empty directory next to path. Its name is fixed, so that one left by an
// interrupted run is cleaned up.
func makeTempDir(path string) (string, error) {
	dir := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".postraft")
	if err := os.RemoveAll(dir); err != nil {
		return "", err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", err
	}
	return dir, nil
}

// build creates the files of the mirror at a temporary target. It returns their suffixes in the
// order in which they must be installed.
func (m *Mirror) build(ctx context.Context, table fsm.TableInfo, temp dict.Name) (suffixes []string, omitted omissions, err error) {
	format := dict.SourceOptions{
		Verbatim: true,
		NoUTF8:   table.Settings.NoUTF8,
		Aliases:  m.writesAliases(),
	}
	entries, omitted, err := m.writeText(ctx, table, temp, format)
	if err != nil {
		return nil, omitted, fmt.Errorf("write the source file: %w", err)
	}
	databaseSuffix := dict.DatabaseSuffix(temp.Type)
	if databaseSuffix == "" {
		return []string{""}, omitted, nil
	}
	if err := m.buildDatabase(ctx, temp, entries, format); err != nil {
		return nil, omitted, err
	}
	if editor, isEditor := m.Node.(TextEditor); isEditor {
		if err := amendText(editor, temp.Map, format); err != nil {
			return nil, omitted, fmt.Errorf("write the source file: %w", err)
		}
	}
	// Postfix warns about a database that is older than its text file, so the database goes first.
	return []string{databaseSuffix, ""}, omitted, nil
}

// amendText lets an editor change the text at path. An unchanged text is not written, because it would become newer than its database.
func amendText(editor TextEditor, path string, format dict.SourceOptions) error {
	built, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	amended := editor.AmendText(built, format)
	if bytes.Equal(amended, built) {
		return nil
	}
	return os.WriteFile(path, amended, 0o600)
}

// publish installs the files, and arranges for running Postfix processes to read them. A file that they read only once is kept
// if its content is the same, so that a restart of the agent or a new note does not disturb them.
func (m *Mirror) publish(ctx context.Context, tempPath string, suffixes []string) (map[string]fs.FileInfo, error) {
	if m.Reloads == nil || !stamp.IsNeeded(m.Target.String()) {
		return install(tempPath, m.Target.Map, suffixes, m.replaceOptions)
	}
	current, err := os.Stat(m.Target.Map)
	if err == nil && current.Mode().IsRegular() && haveSameContent(tempPath, m.Target.Map) {
		// The agent may have stopped between the file and its stamp.
		m.isStampDue = m.isStampDue || !m.hasStampSince(current.ModTime())
		m.hadStamp = m.hadStamp || len(m.stampSuffixes()) > 0
		m.Reloads.found(m.Target, current.ModTime())
		return map[string]fs.FileInfo{"": current}, nil
	}
	files, err := install(tempPath, m.Target.Map, suffixes, m.replaceOptions)
	if err != nil {
		return nil, err
	}
	m.isStampDue = true
	m.Reloads.changed(ctx, m.Target)
	return files, nil
}

// replaceOptions is the replacePolicy for the target. Only the files of the operator may be reached through a symbolic link.
func (m *Mirror) replaceOptions(path, suffix string, suffixes []string) safefile.Options {
	editor, isOperatorsFile := m.Node.(TextEditor)
	if !isOperatorsFile {
		return overwriteOwnFile(path, suffix, suffixes)
	}
	options := editor.Permissions(path + suffix)
	options.IfExists = safefile.Update
	return options
}

// A replacePolicy says how the file path+suffix is replaced, and which permissions it gets. suffixes are those of all files of its table.
type replacePolicy func(path, suffix string, suffixes []string) safefile.Options

// overwriteOwnFile is the replacePolicy for the agent's own files, which keep the permissions of the files that they replace.
func overwriteOwnFile(path, _ string, suffixes []string) safefile.Options {
	return safefile.Options{
		IfExists: safefile.Overwrite,
		Mode:     defaultMode,
		Like:     firstExisting(path, path+suffixes[0], ModelPath(path)),
	}
}

// haveSameContent reports whether two files can be read, and are equal.
func haveSameContent(pathA, pathB string) bool {
	a, errA := digestOfFile(pathA)
	b, errB := digestOfFile(pathB)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

func digestOfFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	digest := sha256.New()
	if _, err := io.Copy(digest, file); err != nil {
		return nil, err
	}
	return digest.Sum(nil), nil
}

// install copies the files with the given suffixes from tempPath to path.
// It replaces none until all are on disk. It returns their state from before they got their names, so that even an immediate
// modification by somebody else is detected.
func install(tempPath, path string, suffixes []string, policy replacePolicy) (map[string]fs.FileInfo, error) {
	files := map[string]fs.FileInfo{}
	var batch safefile.Batch
	defer batch.Close()
	for _, suffix := range suffixes {
		built, err := os.Open(tempPath + suffix)
		if err != nil {
			return nil, err
		}
		defer built.Close()
		info, err := built.Stat()
		if err != nil {
			return nil, err
		}
		options := policy(path, suffix, suffixes)
		options.ModTime = info.ModTime() // Postfix compares the times of the text and the database.
		options.TempName = "." + filepath.Base(path+suffix) + ".postraft-new"
		files[suffix], err = batch.Add(path+suffix, options, func(out *os.File) error {
			if err := keepGroupAccess(out, options.Like); err != nil {
				return err
			}
			_, err := io.Copy(out, built)
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	if err := batch.Commit(); err != nil {
		return nil, err
	}
	return files, nil
}

// ModelPath returns the name of an optional file beside the mirror at path. While the mirror has no files whose permissions it could keep,
// it gets those of the model. A private mirror thus stays private even if somebody deletes it.
func ModelPath(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".permissions")
}

// firstExisting returns the first of the paths that exists, or "" if none does.
func firstExisting(paths ...string) string {
	for _, path := range paths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// writesAliases reports whether the text must be in the format of aliases(5). If an existing alias
// file were replaced by postmap text, the next newaliases(1) would lose all entries.
func (m *Mirror) writesAliases() bool {
	if m.Aliases {
		return true
	}
	if dict.DatabaseSuffix(m.Target.Type) == "" {
		return false
	}
	// Without O_NONBLOCK, opening a FIFO would block.
	file, err := os.OpenFile(m.Target.Map, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	return dict.IsAliasText(file)
}

// writeText writes the table as source text, or as the lines of a pattern table. It returns the
// number of entries that Postfix will read from the text.
func (m *Mirror) writeText(ctx context.Context, table fsm.TableInfo, target dict.Name, format dict.SourceOptions) (
	entries int, omitted omissions, err error,
) {
	if editor, isEditor := m.Node.(TextEditor); isEditor {
		if text, isEdited := editor.EditText(format); isEdited {
			return table.Entries, omitted, os.WriteFile(target.Map, text, 0o600)
		}
	}
	file, err := os.Create(target.Map)
	if err != nil {
		return 0, omitted, err
	}
	defer file.Close()
	out := bufio.NewWriterSize(file, 64<<10)
	source := dict.NewSourceWriter(out)
	source.Options = format

	isPattern := dict.IsPattern(target.Type)
	err = m.Node.Entries(ctx, m.Table, nil, func(key, value []byte) error {
		if format.Aliases && dict.IsAliasMarker(key) {
			return nil // postalias adds its own markers
		}
		if !canStore(target.Type, key) {
			omitted.tooLong++
			return nil
		}
		entries++
		if isPattern {
			_, err := out.Write(AppendRule(out.AvailableBuffer(), value, m.Notes[string(key)]))
			return err
		}
		return source.EntryWithNote(key, value, m.Notes[string(key)])
	})
	if err != nil {
		return 0, omitted, err
	}
	if err := out.Flush(); err != nil {
		return 0, omitted, err
	}

	// Entries that postmap's syntax cannot express were written as comments.
	omitted.unreadable = source.Directives
	return entries - source.Directives, omitted, nil
}

// AppendRule appends a line of a pattern table to its text, below a comment with its note unless that is empty.
func AppendRule(text, line []byte, note string) []byte {
	if note != "" {
		text = fmt.Appendf(text, "# %s\n", note)
	}
	return append(append(text, line...), '\n')
}
