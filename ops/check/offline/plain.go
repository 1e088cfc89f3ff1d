package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

const accountTable = "unix:passwd.byname"

var (
	errNoRaftTables = errors.New("a raft table cannot be read without an agent")
	errOnlyOnRelay  = errors.New("only the relay has the file")
	errEncrypted    = errors.New("the file is encrypted")
)

// plainFiles answers lookups from the source text of tables, for a Site.
type plainFiles struct {
	config   *conf.Config
	checkout *checkout               // nil on the host of the instance
	loaded   map[string]loadedTable  // by type:path
	accounts map[string]route.Answer // by name

	assumed []string // sentences
	unknown []string // the files and tables that were needed, but cannot be read here
}

type loadedTable struct {
	table *fsm.Table
	err   error
}

func newPlainFiles(loaded *mta.Offline) *plainFiles {
	p := &plainFiles{
		config:   loaded.Config,
		loaded:   map[string]loadedTable{},
		accounts: map[string]route.Answer{},
	}
	if loaded.IsHost {
		p.assume("%s is the live configuration of this host.", p.config.Dir())
	} else {
		p.checkout = newCheckout(p.config)
		p.assume("%s is a checkout, whose files stand for those in the relay's /etc/postfix.", p.config.Dir())
	}
	p.assumed = append(p.assumed, loaded.Assumed...)
	return p
}

func (p *plainFiles) assume(format string, args ...any) {
	if sentence := fmt.Sprintf(format, args...); !slices.Contains(p.assumed, sentence) {
		p.assumed = append(p.assumed, sentence)
	}
}

// noteUnknown records a file, a table or a fact that cannot be known here.
func (p *plainFiles) noteUnknown(name string) {
	if model.HasSourceText(name) {
		_, name, _ = strings.Cut(name, ":")
	}
	if !slices.Contains(p.unknown, name) {
		p.unknown = append(p.unknown, name)
	}
}

func (p *plainFiles) tracer(ctx context.Context) route.Tracer {
	return route.Tracer{
		Config:         p.config,
		Lookup:         func(query route.Query) (route.Answer, error) { return p.lookup(ctx, query) },
		Exists:         p.exists,
		ReadFile:       p.readFile,
		ReadRecipients: p.readRecipients,
	}
}

// locate returns where a file is that the configuration names.
func (p *plainFiles) locate(path string) string {
	switch {
	case !filepath.IsAbs(path):
		return filepath.Join(p.config.Value("queue_directory"), path)
	case p.checkout != nil:
		return p.checkout.locate(path)
	default:
		return path
	}
}

// leavesToRelay reports whether a checkout may lack a file, and does. It records such a file as unknown.
func (p *plainFiles) leavesToRelay(path string) bool {
	if p.checkout == nil || !p.checkout.isOnlyOnRelay(path) {
		return false
	}
	p.noteUnknown(path)
	return true
}

// readFile reads a file that the configuration names. Nearly every trace needs /etc/mailname and /etc/aliases, so those get a substitute.
func (p *plainFiles) readFile(path string) ([]byte, error) {
	if p.leavesToRelay(path) {
		switch {
		case path == p.config.Value("myorigin"):
			p.assume("myorigin is %s.", p.config.Value("myhostname"))
			return []byte(p.config.Value("myhostname")), nil
		case systemFile.MatchString(path):
			return nil, nil
		default:
			return nil, errOnlyOnRelay
		}
	}
	text, err := readWithinLimit(p.locate(path))
	if p.checkout != nil && isEncrypted(text) {
		err = errEncrypted
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.noteUnknown(path)
	}
	return text, err
}

func (p *plainFiles) readRecipients(path string) ([]byte, error) {
	isForwardFile := strings.HasPrefix(filepath.Base(path), ".forward") // Most accounts have none.
	if !isForwardFile && p.leavesToRelay(path) {
		return nil, errOnlyOnRelay
	}
	return mta.ReadRecipients(p.locate(path))
}

// readSource implements model.Description.ReadSource.
func (p *plainFiles) readSource(table string) (model.Source, error) {
	_, path, _ := strings.Cut(bareName(table), ":")
	text, err := p.readFile(path)
	return model.Source{Path: p.locate(path), Text: text}, err
}

// bareName returns the type:name of a table without the prefixes that do not change its content.
func bareName(table string) string {
	return dict.TrimProxy(dict.TrimDebug(dict.TrimProxy(table)))
}

// exists implements conf.ExistsFunc.
func (p *plainFiles) exists(table string) bool {
	table = bareName(table)
	_, path, _ := strings.Cut(table, ":")
	return !model.HasSourceText(table) || p.hasFile(table) || p.leavesToRelay(path)
}

// hasFile reports whether the source text or the database of the table type:path is here.
func (p *plainFiles) hasFile(table string) bool {
	typ, path, _ := strings.Cut(table, ":")
	return mayExist(p.locate(path)) || mayExist(p.locate(path+dict.DatabaseSuffix(typ)))
}

// lookup implements route.Tracer.Lookup.
func (p *plainFiles) lookup(ctx context.Context, query route.Query) (route.Answer, error) {
	table := bareName(query.Table)
	switch typ, _, _ := strings.Cut(table, ":"); {
	case model.HasSourceText(table):
		loaded := p.load(table)
		if loaded.err != nil {
			return route.Answer{}, loaded.err
		}
		return model.LookupRaft(loaded.table, query)
	case table == accountTable:
		return p.lookupAccount(ctx, strings.ToLower(query.Key))
	case typ == "nis":
		// The default of alias_maps names a NIS map, which Postfix passes over on a host without a NIS domain.
		p.assume("NIS is not in use.")
		return route.Answer{}, nil
	case typ == "fail":
		return route.Answer{}, dict.ErrRetry
	case typ == dict.RaftType:
		return route.Answer{}, errNoRaftTables
	default:
		name, _, _ := strings.Cut(table, "{") // The braces may enclose a password.
		p.noteUnknown(name)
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
		loaded.table, _, err = model.ParseSource(source, table, p.config)
	}
	loaded.err = err
	p.loaded[table] = loaded
	return loaded
}

func (p *plainFiles) lookupAccount(ctx context.Context, name string) (route.Answer, error) {
	if p.checkout != nil {
		p.assume("The relay has the user accounts of this host.")
	}
	if answer, isKnown := p.accounts[name]; isKnown {
		return answer, nil
	}
	answer, err := mta.LookupAccount(ctx, name)
	if err != nil {
		return route.Answer{}, err
	}
	p.accounts[name] = answer
	return answer, nil
}

// assumingAccounts returns a tracer for which every user account exists. An audit of a checkout cannot claim that the relay lacks one.
func (p *plainFiles) assumingAccounts(tracer route.Tracer) route.Tracer {
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		switch {
		case bareName(query.Table) != accountTable:
			return lookup(query)
		case strings.ContainsAny(query.Key, "@#=/|"):
			// No account has such a name. It is a comment, a file or a command in a table that takes only addresses.
			return route.Answer{}, nil
		case query.Key != "root" && query.Key != "postmaster":
			p.noteUnknown("the relay's user accounts")
		}
		return route.Answer{Found: true, Value: query.Key}, nil
	}
	return tracer
}
