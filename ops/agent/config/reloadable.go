package config

import (
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"postraft/ops/adopt/adopted"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/mirror"
	"postraft/ops/postfix/dbfile"
	"postraft/ops/relays/site"
	"postraft/ops/source/database"
	"postraft/ops/source/sourcesync"
	"postraft/ops/watchedfiles"
)

// Reloadable has the settings that take effect without a restart. The agent puts them into effect in its method applyReloadable.
type Reloadable struct {
	LogLevel      slog.Level
	PostfixConfig string
	Aliases       []api.Alias
	ReadMaps      string
	WriteMaps     string
	ApproveRaft   bool

	StaleRecipients string // a staleness.Policy

	WatchFiles      []watchedfiles.File
	WatchOptions    []watchedfiles.Option
	WatchMaxChange  float64 // percent; 0 means no limit
	Mirrors         []mirror.Definition
	Sources         []sourcesync.Table
	SourceIntervals []database.Interval
	NoConfirmation  []string // raft tables, or database.AllTables

	// Load derives these, so they have no flags.
	TakenFromAdoptFile []sourcesync.Table // those of the sources that come from postraft-adopt.cf
	ListedInAdoptFile  []sourcesync.Table // all in that file, including those that postraft.cf repeats or overrides
	Mistakes           []api.Warning      // in the configuration files
}

// addFlags defines the flags of the reloadable settings. All other flags need a restart.
func (r *Reloadable) addFlags(flags *pflag.FlagSet) {
	flags.Var(single(&r.LogLevel, "LEVEL", "info", parseLogLevel), "log-level",
		"minimum level of log messages: debug, info, warn or error")
	flags.Var(single(&r.PostfixConfig, "DIR", "", text()), "postfix-config",
		"configuration directory of the Postfix instance (default: that of postconf)")
	flags.Var(list(&r.Aliases, "TYPE:NAME=TABLE", ParseAlias), "alias",
		"serve lookups in the table TYPE:NAME from the raft table TABLE (repeatable)")
	flags.Var(single(&r.ReadMaps, "LIST", "", text()), "proxy-read-maps",
		"tables approved on the proxymap sockets (default: Postfix's proxy_read_maps)")
	flags.Var(single(&r.WriteMaps, "LIST", "", text()), "proxy-write-maps",
		"tables approved on the proxywrite sockets (default: Postfix's proxy_write_maps)")
	addBool(flags, &r.ApproveRaft, "approve-all-raft",
		"approve every raft table on the sockets")
	flags.Var(single(&r.StaleRecipients, "ACTION", "defer", text(oneOf("defer", "reject"))), "stale-recipients",
		"what Postfix does with unknown recipients while a table may lack recent changes: defer or reject")

	flags.Var(list(&r.WatchFiles, "[TYPE:]TABLE=FILE", parseWatchFile), "watch-file",
		"import FILE into TABLE whenever it changes; TYPE applies to a new table (default: hash; repeatable)")
	flags.Var(list(&r.WatchOptions, "TABLE:OPTION=VALUE", parseWatchOption), "watch-option",
		"option for the watched file of TABLE: format, or for CSV columns, value, separator, header, encoding, duplicates or dates "+
			"(repeatable)")
	flags.Var(single(&r.WatchMaxChange, "P%", "", client.ParsePercent), "watch-max-change", "")
	flags.MarkHidden("watch-max-change") // A stored postraft.cf may have it.

	flags.Var(list(&r.Mirrors, "TABLE=TYPE:PATH", parseMirror), "mirror",
		"keep the local Postfix table TYPE:PATH in sync with the raft table TABLE (repeatable)")
	flags.Var(list(&r.Sources, "[TYPE:]TABLE=KIND:PATH", parseSource), "source",
		"synchronize TABLE from mysql:FILE, pgsql:FILE, ldap:FILE, postraft:FILE or command:PROGRAM; "+
			"a KIND such as fallback:mysql keeps a fallback copy of that SQL or LDAP table instead (repeatable)")
	flags.Var(list(&r.SourceIntervals, "[TABLE=]DURATION", parseSourceInterval), "source-interval",
		"interval between syncs of all sources, or of the source of TABLE (default: 1m, and down to 2s for SQL and LDAP; repeatable)")
	flags.Var(list(&r.NoConfirmation, "TABLE", parseNoConfirmation), "no-confirmation",
		"answer the lookups in the migrated TABLE without asking its SQL or LDAP server, which is faster, but a change takes effect "+
			"only with the next sync; * means all tables (repeatable)")
}

// reloadableFlags returns the names of those flags, in the order of their definition.
func reloadableFlags() []string {
	flags := pflag.NewFlagSet("reloadable", pflag.ContinueOnError)
	flags.SortFlags = false
	new(Reloadable).addFlags(flags)

	var names []string
	flags.VisitAll(func(flag *pflag.Flag) { names = append(names, flag.Name) })
	return names
}

// ForMirrors returns the settings of the mirrors.
func (r *Reloadable) ForMirrors() mirror.Settings {
	return mirror.Settings{Mirrors: r.Mirrors, PostfixConfig: r.PostfixConfig}
}

// ForWatchedFiles returns the settings of the watched files.
func (r *Reloadable) ForWatchedFiles() watchedfiles.Settings {
	return watchedfiles.Settings{
		Files:         r.WatchFiles,
		Options:       r.WatchOptions,
		MaxChange:     r.WatchMaxChange,
		PostfixConfig: r.PostfixConfig,
	}
}

// ImportedFiles returns the watched files, and the .cf files of the SQL and LDAP sources, under the paths that main.cf would have.
func (r *Reloadable) ImportedFiles() []site.ImportedFile {
	var files []site.ImportedFile
	for _, watched := range r.WatchFiles {
		path := watched.Path
		if name, isIndexed := dbfile.ParseName(path); isIndexed {
			path = name.Map
		}
		files = append(files, site.ImportedFile{RaftTable: watched.Table, Path: path})
	}
	for _, synced := range r.Sources {
		if !synced.Source.IsServer() {
			continue
		}
		_, path, _ := strings.Cut(synced.Source.String(), ":")
		if duplicate, isDerived := synced.Source.Duplicate(); isDerived {
			path = duplicate.Original.Map
		}
		files = append(files, site.ImportedFile{RaftTable: synced.Table, Path: path})
	}
	return files
}

// ForDatabases returns the settings of the sources and the fallback copies.
func (r *Reloadable) ForDatabases() database.Settings {
	return database.Settings{
		Sources:            r.Sources,
		Intervals:          r.SourceIntervals,
		NoConfirmation:     r.NoConfirmation,
		TakenFromAdoptFile: r.TakenFromAdoptFile,
		ListedInAdoptFile:  r.ListedInAdoptFile,
		Mirrors:            r.ForMirrors().Tables(),
		PostfixConfig:      r.PostfixConfig,
	}
}

// ForMigrations returns the settings that are compared with the record of a migration.
func (r *Reloadable) ForMigrations() adopted.Settings {
	aliases, _ := r.ProxyAliases() // validated by Load
	mirrors := r.ForMirrors()
	watched := r.ForWatchedFiles()
	return adopted.Settings{
		ConfigDir: r.PostfixConfig,
		Mirrors:   mirrors.Tables(),
		Aliases:   aliases,
		Watched:   watched.Tables(),
		MaxChange: r.WatchMaxChange,
		Manages:   func(file api.AdoptedFile) bool { return watched.Imports(file) || mirrors.Writes(file) },
	}
}
