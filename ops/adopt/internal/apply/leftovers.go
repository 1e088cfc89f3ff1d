package apply

// After a migration has been reverted, the operator is likely to remove postraft's package and user. Postfix may still use files that
// depend on them, such as a mirror that was set up by hand. This file finds what would then break, and tells the operator the remedy:
//
//	what is left over                               remedy
//	a table file that belongs to postraft's user    chown root
//	a table file in a directory of the package      move it
//	an alias file in the format of postmap(1)       convert it with postalias(1)
//	a cache whose cleanup is turned off             postconf -X
//
// Nothing is changed here, because a running agent would write its mirrors again.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/postfix/stamp"
	"postraft/proxy/postcmd"
)

// Leftovers returns notes about the files that Postfix needs after a revert, and that still depend on postraft or on the
// expiry of its tables.
func Leftovers(ctx context.Context, revert *plan.Revert, postfix postcmd.Postfix, config diff.StepsConfig, mirrors []api.MirrorState) []string {
	tables := remainingTables(revert, mirrors)
	var notes []string
	if owned := filesOfAgent(ctx, postfix, config, tables); len(owned) > 0 {
		notes = append(notes, "some table files belong to postraft's user, and local(8) defers mail if the owner of its aliases "+
			"no longer exists; once the agent has stopped, run: chown root "+observe.QuoteAll(owned))
	}
	for _, table := range tables {
		if isDeletedByPurge(table.Map) {
			notes = append(notes, fmt.Sprintf("purging the package deletes the files of %s: move them first", table))
		}
		if hasWrongAliasFormat(ctx, revert, postfix, table) {
			notes = append(notes, fmt.Sprintf("%s is in postmap format, which newaliases cannot read; once the agent has stopped, run: %s",
				table.Map, convertAliasesCommand(table, config.ConfigDir)))
		}
	}
	return append(notes, cleanupNotes(revert.Settings, config.ConfigDir)...)
}

// cleanupNotes returns a note for each cache that Postfix does not clean up. A shared cache needs no cleanup, but a local one does.
func cleanupNotes(settings *observe.Settings, configDir string) []string {
	var notes []string
	for _, parameter := range []string{"address_verify_cache_cleanup_interval", "postscreen_cache_cleanup_interval"} {
		if settings.Value(parameter) == "0" {
			notes = append(notes, fmt.Sprintf("%s is 0, so a local cache grows without limit; run: %s -X %s",
				parameter, observe.PostfixCommand("postconf", configDir), parameter))
		}
	}
	return notes
}

// isDeletedByPurge reports whether a file is in one of the directories of postraft's package.
func isDeletedByPurge(path string) bool {
	return strings.HasPrefix(path, "/var/lib/postraft/") || strings.HasPrefix(path, "/etc/postraft/")
}

// convertAliasesCommand returns the shell command that rewrites the text of an alias database in the format of aliases(5).
func convertAliasesCommand(table dict.Name, configDir string) string {
	postalias := observe.PostfixCommand("postalias", configDir)
	database := tablefile.ShellQuote(table.String())
	text := tablefile.ShellQuote(table.Map)
	listing := text + ".new"
	return strings.Join([]string{
		postalias + " -s " + database + " >" + listing,
		"cat " + listing + " >" + text, // Unlike mv, this keeps the owner and the mode.
		"rm " + listing,
		postalias + " " + database,
	}, " && ")
}

// remainingTables returns the tables in files that this host has after a revert, without the caches that Postfix owns.
func remainingTables(revert *plan.Revert, mirrors []api.MirrorState) []dict.Name {
	names := map[string]bool{}
	for _, parameter := range revert.Settings.Parameters {
		maps.Copy(names, maincf.Names(parameter.Expanded))
	}
	for _, t := range revert.Tables {
		names[t.Name.String()] = true
	}
	for _, m := range mirrors {
		names[m.Target] = true
	}
	for _, m := range revert.ReleasedMirrors() {
		maps.DeleteFunc(names, func(name string, _ bool) bool { return name == m.Target || stamp.IsFor(name, m.Target) })
	}

	var tables []dict.Name
	for _, text := range slices.Sorted(maps.Keys(names)) {
		name, err := dict.ParseName(text)
		if err == nil && filepath.IsAbs(name.Map) && filepath.Dir(name.Map) != revert.Settings.Value("data_directory") {
			tables = append(tables, name)
		}
	}
	return tables
}

// filesOfAgent returns the files of some tables that the agent's user owns. Their directories are not among them: the agent must be
// able to write there, for other instances and after another migration.
func filesOfAgent(ctx context.Context, postfix postcmd.Postfix, config diff.StepsConfig, tables []dict.Name) []string {
	const rootUID = 0
	agentUID, isKnown := userOfAgent(config.RunDir)
	if !isKnown || agentUID == rootUID {
		return nil
	}
	var owned []string
	for _, table := range tables {
		databaseType, err := postfix.DatabaseType(ctx, table)
		if err != nil {
			databaseType = table.Type
		}
		for _, path := range []string{table.Map, table.Map + dict.DatabaseSuffix(databaseType)} {
			uid, exists := ownerOf(path)
			if exists && uid == agentUID && !slices.Contains(owned, path) {
				owned = append(owned, path)
			}
		}
	}
	return owned
}

// userOfAgent returns the user ID of the agent, which is the owner of the socket that it has created.
func userOfAgent(runDir string) (uid uint32, isKnown bool) {
	return ownerOf(filepath.Join(cmp.Or(runDir, api.DefaultRunDir), "admin.sock"))
}

// ownerOf returns the user ID of a file.
func ownerOf(path string) (uid uint32, exists bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	return info.Sys().(*syscall.Stat_t).Uid, true
}

// hasWrongAliasFormat reports whether a table is an alias database whose text a mirror has written for postmap(1). The site's own tables
// have kept the format that it uses.
func hasWrongAliasFormat(ctx context.Context, revert *plan.Revert, postfix postcmd.Postfix, table dict.Name) bool {
	isMirror := slices.ContainsFunc(revert.Mirrors, func(m api.MirrorState) bool { return m.Target == table.String() })
	if !isMirror || !revert.Settings.IsAliasFile(table) || dict.DatabaseSuffix(table.Type) == "" {
		return false
	}
	source, err := load.Table(ctx, postfix, table, revert.Settings.UTF8())
	return err == nil && source.Kind == load.SourceText && !source.Aliases
}
