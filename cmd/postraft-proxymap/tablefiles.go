package main

// The agent follows a new password or query in Postfix's file for an SQL or LDAP table, but it usually may not read that file. The front
// end starts as root. So it reads those files then, and passes them on in its hello. When one changes, it exits, and the next front end
// reads them again.
//
// Invariant: the agent gets only the files that root has configured it to read. It cannot ask for a file, and each step from main.cf to a
// table's file is a line in a file that only root can write:
//
//	/etc/postfix/postraft.adopted     agent "/run/postraft" "/var/lib/postraft" "/etc/postraft/postraft.cf" "/etc/postraft/postraft-adopt.cf"
//	/etc/postraft/postraft-adopt.cf   source = alias=mysql:/etc/postfix/alias.cf.postraft
//	/etc/postfix/alias.cf             is passed on
//
// None of these files is opened through a symbolic link that another user could have placed.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/maincf"
	"postraft/proxy/master"
)

// Packages adopted and source define these names. The front end imports neither, because it should stay small.
const (
	recordFile      = "postraft.adopted"
	duplicateSuffix = ".postraft"
)

// maxTableFile limits the size of a table's file, in bytes.
const maxTableFile = 64 << 10

// tableFiles notices changes of the files that the front end has passed on, and of those that name them. Its zero value has no files.
type tableFiles struct {
	configDir string
	lists     []*watchedFile // the record and the agent's settings
	tables    []*watchedFile
}

// openTableFiles must be called as root. The caller must close the result.
func openTableFiles(configDir string) tableFiles {
	// Without a list that can be trusted, nothing is passed on. The agent then reports each edit that it cannot read.
	lists, tables, _ := findTableFiles(configDir)
	files := tableFiles{configDir: configDir}
	for _, path := range lists {
		files.lists = append(files.lists, watchFile(path))
	}
	for _, path := range tables {
		files.tables = append(files.tables, watchFile(path))
	}
	return files
}

func (t tableFiles) all() []*watchedFile {
	return slices.Concat(t.lists, t.tables)
}

func (t tableFiles) close() {
	for _, watched := range t.all() {
		watched.close()
	}
}

// read returns the content of the tables' files. It leaves out those that are missing, unreadable or too long.
func (t tableFiles) read() []master.TableFile {
	var files []master.TableFile
	for _, table := range t.tables {
		if table.file == nil {
			continue
		}
		info, err := table.file.Stat()
		if err != nil || info.Size() > maxTableFile {
			continue
		}
		text, err := io.ReadAll(io.LimitReader(table.file, info.Size()))
		if err == nil {
			files = append(files, master.TableFile{Path: table.path, Text: text, Modified: info.ModTime()})
		}
	}
	return files
}

// areOutdated reports whether the next front end might pass on something else.
func (t tableFiles) areOutdated() bool {
	if slices.ContainsFunc(t.tables, (*watchedFile).hasChanged) {
		return true
	}
	if !slices.ContainsFunc(t.lists, (*watchedFile).hasChanged) {
		return false
	}
	lists, tables, err := findTableFiles(t.configDir)
	hasPath := func(watched *watchedFile, path string) bool { return watched.path == path }
	return err != nil || !slices.EqualFunc(t.all(), slices.Concat(lists, tables), hasPath)
}

// findTableFiles returns the paths of the files to pass on, and of the lists that it has consulted. The error is for a list that exists,
// but cannot be read. The paths from the other lists are valid even then.
func findTableFiles(configDir string) (lists, tables []string, err error) {
	recordPath := filepath.Join(configDir, recordFile)
	record, err := readList(recordPath)
	settingsFiles := agentSettingsFiles(record)
	for _, path := range settingsFiles {
		settings, readErr := readList(path)
		err = errors.Join(err, readErr)
		tables = append(tables, originalsOfSources(settings)...)
	}
	slices.Sort(tables)
	return append([]string{recordPath}, settingsFiles...), slices.Compact(tables), err
}

// readList returns the text of a file. It is empty if the file is missing, or if anybody but root can write it.
func readList(path string) (string, error) {
	file, err := safefile.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || !isOnlyForRootToWrite(info) {
		return "", err
	}
	text, err := io.ReadAll(dict.Clean(file))
	if err != nil {
		return "", err
	}
	return string(text), nil
}

func isOnlyForRootToWrite(info fs.FileInfo) bool {
	return info.Sys().(*syscall.Stat_t).Uid == 0 && info.Mode().Perm()&0o022 == 0
}

// agentSettingsFiles returns the agent's postraft.cf and postraft-adopt.cf, according to the record of a migration.
func agentSettingsFiles(record string) []string {
	var paths []string
	for line := range strings.Lines(record) {
		var runDir, dataDir, configFile, adoptFile string
		if _, err := fmt.Sscanf(line, "agent %q %q %q %q", &runDir, &dataDir, &configFile, &adoptFile); err == nil {
			paths = []string{configFile, adoptFile}
		}
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !filepath.IsAbs(path) })
}

// originalsOfSources returns Postfix's file for each source in the agent's settings that has one of these forms:
//
//	TABLE=mysql:FILE.postraft
//	TABLE=fallback:mysql:FILE
func originalsOfSources(settings string) []string {
	var paths []string
	sources, _ := maincf.ParseMain("postraft.cf", settings).Find("source")
	for _, word := range dict.Words(sources.Value) {
		_, source, _ := strings.Cut(dict.Unbrace(word), "=")
		source = dict.Unbrace(strings.TrimSpace(source))
		table, hasOriginal := strings.CutPrefix(source, "fallback:")
		if !hasOriginal {
			table, hasOriginal = strings.CutSuffix(source, duplicateSuffix)
		}
		kind, path, _ := strings.Cut(table, ":")

		// The agent has checked the kind. Naming the two that are no database keeps the drivers out of this program.
		isDatabase := kind != "command" && kind != "postraft"
		if hasOriginal && isDatabase && filepath.IsAbs(path) {
			paths = append(paths, path)
		}
	}
	return paths
}
