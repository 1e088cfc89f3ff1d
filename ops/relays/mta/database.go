package mta

// Postfix reads a table such as hash:/etc/postfix/virtual from virtual.db, which somebody must rebuild after each edit of the text. This
// file finds out whether that was forgotten. A newer text alone proves nothing, because a deployment may have copied the same entries.

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/postfix"
	"postraft/ops/postfix/stamp"
	"postraft/ops/route/conf"
	"postraft/proxy/postcmd"
)

// A Database is a table that postmap(1) or postalias(1) compiles from a text.
type Database struct {
	Table    string // as main.cf names it
	Source   string // the path of the text
	Compiled string // the path that Postfix opens

	config   *conf.Config
	typ      string
	compiler string // postmap or postalias
}

// A DatabaseState says how a Database relates to its text.
type DatabaseState int

// The states.
const (
	Current       DatabaseState = iota // or there is no text to compare it with
	Touched                            // the text is newer, but has the same entries
	Outdated                           // the text is newer, and is not known to have the same entries
	NeverCompiled                      // only the text exists
	Diverged                           // an SNITable has other entries than its text, but is newer, as after "postmap -r -i"
)

// Databases returns the databases that the daemons of an instance read, except its SNITables.
func Databases(config *conf.Config) []Database {
	var databases []Database
	isListed := map[string]bool{}
	for _, use := range conf.TablesOf(config.UsedServices()) {
		name := dict.TrimProxy(use.Table)
		typ, path, _ := strings.Cut(name, ":")
		isCompiled := dict.DatabaseSuffix(typ) != "" && filepath.IsAbs(path) && !use.Write && !stamp.Is(name)
		isNeverSearched := use.Parameter == "local_recipient_maps" && config.Value("mydestination") == ""
		if !isCompiled || isNeverSearched || isListed[name] || config.Redirects(typ) {
			continue
		}
		isListed[name] = true
		databases = append(databases, Database{
			Table:    use.Table,
			Source:   path,
			Compiled: path + dict.DatabaseSuffix(typ),
			config:   config,
			typ:      typ,
			compiler: compilerOf(config, name),
		})
	}
	return databases
}

// HasAliasFormat reports whether the text of the table type:path is meant for postalias(1). path is where that text was read.
//
// local(8) also accepts a database that postmap(1) has built from lines without a colon. For such a text, the database tells which program
// the site uses. Without one, postmap is assumed unless newaliases(1) builds the table, or some line has a colon.
func HasAliasFormat(config *conf.Config, name, path string, text []byte) bool {
	if !isAliasDatabase(config, name) {
		return false
	}
	aliases, skipped, err := dict.LoadSource(bytes.NewReader(text), dict.SourceOptions{Lenient: true, Verbatim: true, Aliases: true})
	if err != nil || len(skipped) == 0 || dict.IsAliasText(bytes.NewReader(text)) {
		return true
	}

	ctx, cancel := context.WithTimeout(context.Background(), markerTimeout)
	defer cancel()
	typ, _, _ := strings.Cut(name, ":")
	if !isMissing(path + dict.DatabaseSuffix(typ)) {
		// postalias(1) marks its databases with the entry "@".
		if marker, _, err := postcmd.Commands(config.Dir()).Lookup(ctx, typ+":"+path, "@"); err == nil {
			return marker == "@"
		}
	}
	return aliases.Len() > 0 || isBuiltByNewaliases(config, name)
}

// markerTimeout limits the wait for a database that somebody is rebuilding.
const markerTimeout = 5 * time.Second

// isAliasDatabase reports whether local(8) reads the table type:path, or newaliases(1) builds it.
func isAliasDatabase(config *conf.Config, name string) bool {
	isTable := func(table string) bool { return dict.TrimProxy(dict.TrimDebug(table)) == name }
	return isBuiltByNewaliases(config, name) || slices.ContainsFunc(config.UsedServices(), func(service *conf.Service) bool {
		return slices.ContainsFunc(dict.Words(service.Value("alias_maps")), isTable)
	})
}

// isBuiltByNewaliases needs a configuration of this host, because a profile lacks the parameter.
func isBuiltByNewaliases(config *conf.Config, name string) bool {
	return slices.Contains(dict.Words(config.Parameters()["alias_database"]), name)
}

// isBuiltByPostalias is HasAliasFormat for a table on this host.
func isBuiltByPostalias(config *conf.Config, name string) bool {
	if !isAliasDatabase(config, name) {
		return false
	}
	_, path, _ := strings.Cut(name, ":")
	text, err := os.ReadFile(path)
	return err != nil || HasAliasFormat(config, name, path, text)
}

// compilerOf returns the program that builds the table type:path.
func compilerOf(config *conf.Config, name string) string {
	if isBuiltByPostalias(config, name) {
		return "postalias"
	}
	return "postmap"
}

// Command returns the shell command that rebuilds the database.
func (d Database) Command() string {
	name := dict.TrimProxy(d.Table)
	if d.config.Dir() == postfix.StandardDir && isBuiltByNewaliases(d.config, name) {
		return "newaliases"
	}
	return d.compiler + " " + name
}

// State compares the database with its text. It changes neither.
func (d Database) State(ctx context.Context) DatabaseState {
	source, err := os.Stat(d.Source)
	if err != nil {
		return Current
	}
	if isMissing(d.Compiled) {
		return NeverCompiled
	}
	compiled, err := os.Stat(d.Compiled)
	if err != nil || !source.ModTime().After(compiled.ModTime()) {
		return Current
	}

	isSame, err := d.hasSameEntries(ctx)
	switch {
	case err == nil && !isSame:
		return Outdated
	case source.ModTime().Unix() == compiled.ModTime().Unix():
		return Current // Postfix compares whole seconds.
	case err != nil:
		return Outdated
	default:
		return Touched
	}
}

// hasSameEntries compiles a private copy of the text, and compares the result with the database.
func (d Database) hasSameEntries(ctx context.Context) (bool, error) {
	text, err := os.ReadFile(d.Source)
	if err != nil {
		return false, err
	}
	dir, err := os.MkdirTemp("", "postraft")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(dir)
	copied := filepath.Join(dir, "table")
	if err := os.WriteFile(copied, text, 0o600); err != nil {
		return false, err
	}
	if _, err := postcmd.RunPostfix(ctx, d.config.Dir(), d.compiler, nil, nil, d.typ+":"+copied); err != nil {
		return false, err
	}

	wanted, err := d.listEntries(ctx, copied)
	if err != nil {
		return false, err
	}
	actual, err := d.listEntries(ctx, d.Source)
	if err != nil {
		return false, err
	}
	return slices.Equal(wanted, actual), nil
}

// listEntries returns the sorted entries in the database of a text, without the time and the host that postalias(1) adds for NIS.
func (d Database) listEntries(ctx context.Context, source string) ([]string, error) {
	var out strings.Builder
	if _, err := postcmd.RunPostfix(ctx, d.config.Dir(), "postmap", nil, &out, "-s", d.typ+":"+source); err != nil {
		return nil, err
	}
	lines := slices.Sorted(strings.Lines(out.String()))
	return slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "YP_") }), nil
}
