package migration

// A host can run several Postfix instances, and two of them may name the same file. A migration changes only one. The other then keeps
// reading the original file, which gets none of the changes of its raft table. This file finds such instances among those that
// multi_instance_directories and alternate_config_directories list.

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// An OtherReader is a Postfix instance that still reads files which another has migrated.
type OtherReader struct {
	Dir    string            // its configuration directory
	Tables map[string]string // the raft table of each of those files, by the type:path under which the instance reads it
}

// FindOtherReaders returns the instances of a host that read one of some original files. It leaves out those that do so on purpose, or
// that have migrated the file themselves. It also leaves out the one in migratingDir, which may be empty.
func FindOtherReaders(ctx context.Context, host *mta.Host, originals []api.AdoptedFile, migratingDir string) []OtherReader {
	if len(originals) == 0 {
		return nil
	}
	var readers []OtherReader
	isSeen := map[string]bool{}
	for queue := host.Directories(ctx); len(queue) > 0; queue = queue[1:] {
		dir := filepath.Clean(queue[0])
		if isSeen[dir] {
			continue
		}
		isSeen[dir] = true
		instance, err := host.LastGoodIn(ctx, dir)
		if err != nil {
			continue // Postfix cannot use this instance either, or "postraft check" reports why the agent cannot.
		}
		instance.Close() // Only its Config is needed.
		queue = append(queue, dict.Words(instance.Config.Value("alternate_config_directories"))...)

		tables := originalsReadBy(instance.Config, originals)
		if len(tables) > 0 && !fsutil.IsSameFile(dir, migratingDir) {
			readers = append(readers, OtherReader{Dir: dir, Tables: tables})
		}
	}
	return readers
}

// originalsReadBy returns OtherReader.Tables for an instance.
func originalsReadBy(config *conf.Config, originals []api.AdoptedFile) map[string]string {
	record, err := ReadRecord(config.Dir())
	if err != nil || record.State == Reverted {
		return nil
	}
	files := sync.OnceValue(func() []os.FileInfo { return statEach(originals) })
	recorded := record.UsedTables()
	named := sync.OnceValue(mta.Setup{Config: config}.RaftTableUses) // A migration by hand may have left no record.
	tables := map[string]string{}
	for _, use := range conf.TablesOf(config.UsedServices()) {
		table := dict.TrimProxy(use.Table)
		// Every instance names /etc/aliases by default, even if it has no local domain.
		isNeverSearched := use.Parameter == "local_recipient_maps" && config.Value("mydestination") == ""
		_, path, _ := strings.Cut(table, ":")
		if isNeverSearched || !filepath.IsAbs(path) || slices.Contains(record.Excepted, table) {
			continue
		}
		i := indexOfFile(files(), path, dbfile.FileOf(table))
		if i >= 0 && !recorded[originals[i].Table] && len(named()[originals[i].Table]) == 0 {
			tables[table] = originals[i].Table
		}
	}
	return tables
}

// statEach returns the description of each original, which is nil if the file cannot be examined.
func statEach(originals []api.AdoptedFile) []os.FileInfo {
	files := make([]os.FileInfo, len(originals))
	for i, original := range originals {
		files[i], _ = os.Stat(original.Path)
	}
	return files
}

// indexOfFile returns the position of the first file that is the text or the database of a table, perhaps through a link, or -1.
func indexOfFile(files []os.FileInfo, textPath, databasePath string) int {
	text, _ := os.Stat(textPath) // os.SameFile is false for the nil that an error yields.
	database, _ := os.Stat(databasePath)
	return slices.IndexFunc(files, func(file os.FileInfo) bool { return os.SameFile(file, text) || os.SameFile(file, database) })
}

// Summary says what is wrong with the instance.
func (r OtherReader) Summary() string {
	return fmt.Sprintf("the Postfix in %s still reads files that were migrated, and misses the changes of their raft tables", r.Dir)
}

// Details names the files.
func (r OtherReader) Details() string {
	var clauses []string
	for _, table := range slices.Sorted(maps.Keys(r.Tables)) {
		clauses = append(clauses, fmt.Sprintf("%s has become the raft table %s", table, r.Tables[table]))
	}
	return JoinAbridged(clauses)
}

// Advice names the command that migrates the instance to the agent with the given run directory.
func (r OtherReader) Advice(runDir string) string {
	var flags []string
	for _, table := range slices.Sorted(maps.Keys(r.Tables)) {
		if DefaultTableName(table) != r.Tables[table] {
			flags = append(flags, "--name", tablefile.ShellQuote(table+"="+r.Tables[table]))
		}
	}
	return fmt.Sprintf(`run "%s" on that host; only if a table belongs to that instance alone, add --except with its name`,
		AdoptCommand(runDir, r.Dir, flags))
}
