package source

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/queryshape"
)

// This file defines the source fallback:mysql:FILE. It fills a fallback copy, the raft table that answers for the Postfix table mysql:FILE
// while its server is down. It needs only Postfix's own query for one key, which it takes from a duplicate of FILE (duplicate.go).

// secretValuesSetting marks a table whose values are passwords, in the agent's duplicate.
const secretValuesSetting = "secret_values"

// FallbackOptions are the options of NewFallback.
type FallbackOptions struct {
	HasSecretValues bool // the copy stores only which keys have a value
}

// NewFallback returns the source for a fallback copy of a Postfix table. The caller must write its Text to FallbackFile. If that file
// exists, the Text has its settings, with the edits of Postfix's file.
func NewFallback(table dict.Name, options FallbackOptions) (Source, error) {
	source, err := Parse(kindFallback + ":" + table.String())
	if err != nil {
		return Source{}, err
	}
	d, _ := source.Duplicate()
	source, _, err = d.Update()
	if err != nil {
		return Source{}, err
	}
	if source.Text == "" {
		present, err := ReadVersion(d.Path)
		if err != nil {
			return Source{}, err
		}
		source = d.Source(present.Text)
	}
	f, _, err := source.openFallback()
	if err != nil {
		return Source{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if options.HasSecretValues && !f.isYes(secretValuesSetting) {
		source.Text = strings.TrimRight(source.Text, "\n") + "\n" + secretValuesSetting + " = yes\n"
	}
	return source, nil
}

// IsFallback reports whether the source fills a fallback copy. Only a Reader can read such a source.
func (s Source) IsFallback() bool { return s.kind == kindFallback }

// FallbackFor returns the Postfix table of a source that IsFallback.
func (s Source) FallbackFor() dict.Name {
	kind, path, _ := strings.Cut(s.what, ":")
	return dict.Name{Type: kind, Map: path}
}

// FallbackFile returns the path of the agent's duplicate, for a source that IsFallback.
func (s Source) FallbackFile() string {
	return s.FallbackFor().Map + FallbackSuffix
}

// FallbackCopy describes the copy that a source which IsFallback keeps in a raft table. Errors are an ErrConfig.
func (s Source) FallbackCopy(table string) (fallback.Copy, error) {
	f, query, err := s.openFallback()
	if err != nil {
		return fallback.Copy{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return fallback.Copy{
		Table:       table,
		Definition:  query.Definition,
		Server:      shortDigest(f.kind, f.publicHosts()),
		IsShareable: f.hasPlainQuery() && !query.HasSecretValues && !s.lacksEdit(),
	}, nil
}

// hasPlainQuery reports whether Postfix's lookups only read. An LDAP search always does.
func (f *file) hasPlainQuery() bool {
	if f.kind == kindLDAP {
		return true
	}
	text, err := f.keyQuery()
	return err == nil && queryshape.IsPlain(text, f.dialect())
}

// lacksEdit reports whether Postfix's file has been written since the settings in effect were taken from it.
func (s Source) lacksEdit() bool {
	text, _ := s.settingsText()
	if _, hasStamp := parseStamp(text); !hasStamp {
		return s.IsFallbackOutdated()
	}
	d, _ := s.Duplicate()
	return d.IsRewrittenSince(Version{Text: text})
}

func shortDigest(parts ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// openFallback parses the file of a source that IsFallback, and examines its query.
func (s Source) openFallback() (*file, copyfill.Query, error) {
	text, path, err := s.fallbackText()
	if err != nil {
		return nil, copyfill.Query{}, err
	}
	f, err := parseFile(s.FallbackFor().Type, path, text)
	if err != nil {
		return nil, copyfill.Query{}, err
	}
	query, err := f.probingQuery()
	if err != nil {
		return nil, copyfill.Query{}, fmt.Errorf("%s: %w", path, err)
	}
	return f, query, nil
}

// fallbackText returns the table's settings, and the path to name in errors. That is Postfix's file, which the operator would correct.
func (s Source) fallbackText() (text []byte, path string, err error) {
	text, err = s.settingsText()
	return text, s.FallbackFor().Map, err
}

// probingQuery describes Postfix's lookups in the table of a file.
func (f *file) probingQuery() (copyfill.Query, error) {
	if err := f.checkFormat(); err != nil {
		return copyfill.Query{}, err
	}
	var query copyfill.Query

	// The digest of these settings identifies the copy. It must cover every setting that can change an answer, and none that only says how to
	// connect. Any change to it makes all existing copies start again.
	definition := []string{copytable.Version, f.kind}
	if f.kind == kindLDAP {
		query.Shape = queryshape.OfLDAP(f.settings["search_base"], strictFilter(f.queryFilter()), f.resultAttributes().all())
		definition = append(definition, f.settings["search_base"], strictFilter(f.queryFilter()), fmt.Sprint(f.ldapScope(), f.resultAttributes()),
			f.settings["dereference"], f.settings["size_limit"], f.settings["recursion_limit"])
	} else {
		text, err := f.keyQuery()
		if err != nil {
			return copyfill.Query{}, err
		}
		query.Shape = queryshape.OfSQL(text, f.dialect())
		definition = append(definition, squeezeSQL(text), f.databaseName(), f.settings["charset"], f.settings["encoding"])
	}
	query.HasSecretValues = query.HasSecretValues || f.isYes(secretValuesSetting)
	definition = append(definition, f.resultFormat(), f.list("domain"), f.settings["expansion_limit"], fmt.Sprint(query.HasSecretValues))
	query.Definition = shortDigest(definition...)

	domains := f.newDomainList()
	if domains == nil && f.settings["domain"] != "" {
		return copyfill.Query{}, errors.New("a file in the setting domain cannot be read")
	}
	if domains != nil {
		isExcluded := func(name string) bool { return !domains.names[name].allow }
		query.Domains = slices.DeleteFunc(slices.Sorted(maps.Keys(domains.names)), isExcluded)
		query.HasDomainSetting = true
		query.HasDomainTables = domains.hasTables()
	}
	return query, nil
}

// keyQuery is lookupQuery, but also knows the obsolete setting select_function.
func (f *file) keyQuery() (string, error) {
	if name := f.settings["select_function"]; name != "" && f.kind == kindPgSQL {
		return cmp.Or(f.settings["query"], "SELECT "+name+"('%s')"), nil
	}
	return f.lookupQuery()
}

func (f *file) dialect() queryshape.Dialect {
	if f.kind == kindPgSQL {
		return queryshape.PostgreSQL
	}
	return queryshape.MySQL
}

func (f *file) databaseName() string {
	if f.kind == kindPgSQL {
		return f.pgsqlDatabases()
	}
	return f.settings["dbname"]
}
