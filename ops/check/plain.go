package check

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// The paths that a configuration has on its own host, whose files a copy of it has elsewhere or not at all.
const (
	standardConfigDir = "/etc/postfix"
	standardAliases   = "/etc/aliases"
)

var errNoRaftTables = errors.New("a raft table cannot be read without an agent")

// plainFiles answers lookups from the source text of tables, for an Offline.
type plainFiles struct {
	config  *conf.Config
	loaded  map[string]loadedTable // by type:path
	assumed []string
}

type loadedTable struct {
	table *fsm.Table
	err   error
}

func newPlainFiles(config *conf.Config, assumed []string) *plainFiles {
	return &plainFiles{config: config, loaded: map[string]loadedTable{}, assumed: assumed}
}

func (p *plainFiles) assume(format string, args ...any) {
	if sentence := fmt.Sprintf(format, args...); !slices.Contains(p.assumed, sentence) {
		p.assumed = append(p.assumed, sentence)
	}
}

func (p *plainFiles) tracer() route.Tracer {
	return route.Tracer{
		Config:         p.config,
		Lookup:         p.lookup,
		Exists:         p.exists,
		ReadFile:       func(path string) ([]byte, error) { return os.ReadFile(p.locate(path)) },
		ReadRecipients: func(path string) ([]byte, error) { return postfix.ReadRecipients(p.locate(path)) },
	}
}

// isCopy reports whether the configuration is not in its usual place, and may thus be that of another host.
func (p *plainFiles) isCopy() bool {
	return p.config.Dir() != standardConfigDir
}

// locate returns where a file is that the configuration names. A repository has the files of /etc/postfix beside its main.cf.
func (p *plainFiles) locate(path string) string {
	if !filepath.IsAbs(path) {
		return filepath.Join(p.config.Value("queue_directory"), path)
	}
	if !p.isCopy() {
		return path
	}
	relative, isStandard := strings.CutPrefix(path, standardConfigDir+"/")
	if !isStandard && path != standardAliases {
		return path
	}
	if !isStandard {
		relative = filepath.Base(path)
	}
	beside := filepath.Join(p.config.Dir(), relative)
	if _, err := os.Stat(beside); err != nil {
		return path
	}
	p.assume("The files beside main.cf stand for those in %s, and for %s.", standardConfigDir, standardAliases)
	return beside
}

// readSource implements Instance.ReadSource.
func (p *plainFiles) readSource(table string) (Source, error) {
	_, name, _ := strings.Cut(bareName(table), ":")
	path := p.locate(name)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && path == standardAliases && p.isCopy() {
		p.assume("%s, which is missing here, is empty.", path)
		return Source{Path: path}, nil
	}
	return Source{Path: path, Text: text}, err
}

// bareName returns the type:name of a table without the prefixes that do not change its content.
func bareName(table string) string {
	return dict.TrimProxy(conf.TrimDebug(dict.TrimProxy(table)))
}

// exists implements conf.ExistsFunc. A table needs its source text or its database, but not both.
func (p *plainFiles) exists(table string) bool {
	table = bareName(table)
	if !hasSourceText(table) {
		return true
	}
	typ, name, _ := strings.Cut(table, ":")
	if name == standardAliases && p.isCopy() {
		return true
	}
	return slices.ContainsFunc([]string{name, name + dict.DatabaseSuffix(typ)}, func(path string) bool {
		_, err := os.Stat(p.locate(path))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// lookup implements route.Tracer.Lookup.
func (p *plainFiles) lookup(query route.Query) (route.Answer, error) {
	table := bareName(query.Table)
	switch typ, _, _ := strings.Cut(table, ":"); {
	case hasSourceText(table):
		loaded := p.load(table)
		if loaded.err != nil {
			return route.Answer{}, loaded.err
		}
		return lookupRaft(loaded.table, query)
	case table == "unix:passwd.byname":
		return p.lookupAccount(query.Key)
	case typ == "nis":
		// The default of alias_maps names a NIS map, which Postfix passes over on a host without a NIS domain.
		p.assume("NIS is not in use.")
		return route.Answer{}, nil
	case typ == "fail":
		return route.Answer{}, dict.ErrRetry
	case typ == dict.RaftType:
		return route.Answer{}, errNoRaftTables
	default:
		return route.Answer{}, fmt.Errorf("a table of the type %s is not read offline", typ)
	}
}

func (p *plainFiles) load(table string) loadedTable {
	if loaded, isKnown := p.loaded[table]; isKnown {
		return loaded
	}
	var loaded loadedTable
	source, err := p.readSource(table)
	if err == nil {
		loaded.table, _, err = parseSource(source, table, p.config)
	}
	loaded.err = err
	p.loaded[table] = loaded
	return loaded
}

func (p *plainFiles) lookupAccount(name string) (route.Answer, error) {
	p.assume("The relay has the user accounts of this host.")
	account, err := user.Lookup(strings.ToLower(name))
	if _, isUnknown := errors.AsType[user.UnknownUserError](err); isUnknown {
		return route.Answer{}, nil
	}
	if err != nil {
		return route.Answer{}, err
	}
	return route.Answer{Found: true, Value: account.Username, Home: account.HomeDir}, nil
}
