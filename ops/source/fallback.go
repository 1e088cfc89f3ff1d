package source

// This file defines the source fallback:mysql:FILE. It fills a fallback copy, the raft table that answers for the Postfix table mysql:FILE
// while its server is down. It needs only Postfix's own query for one key, which it takes from the agent's duplicate of FILE.

import (
	"fmt"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
	"postraft/ops/source/internal/duplicate"
	"postraft/ops/source/internal/reader"
	"postraft/ops/source/internal/tablecf"
)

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
	opened, _, err := source.openFallback()
	if err != nil {
		return Source{}, configError(err)
	}
	if options.HasSecretValues && !opened.File.IsYes(tablecf.SecretValues) {
		source.Text = strings.TrimRight(source.Text, "\n") + "\n" + tablecf.SecretValues + " = yes\n"
	}
	return source, nil
}

// AsFallback returns the source for a fallback copy of an SQL or LDAP table, with the given settings. It accepts the text of Postfix's file
// as it is, whereas other sources need further settings.
func AsFallback(table dict.Name, settings []byte) Source {
	return Source{kind: kindFallback, what: table.String(), Text: string(settings)}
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
	opened, query, err := s.openFallback()
	if err != nil {
		return fallback.Copy{}, configError(err)
	}
	lookup, err := opened.Driver.Lookup(opened.File)
	if err != nil {
		return fallback.Copy{}, configError(err)
	}
	return fallback.Copy{
		RaftTable:   table,
		QueryDigest: query.Definition,
		Server:      reader.Digest(opened.Driver.Traits().Type, opened.PublicHosts()),
		IsShareable: lookup.IsRepeatable && !query.HasSecretValues && !s.lacksEdit(),
	}, nil
}

// lacksEdit reports whether Postfix's file has been written since the settings in effect were taken from it.
func (s Source) lacksEdit() bool {
	d, _ := s.Duplicate()
	text, _ := s.settingsText()
	if !duplicate.HasStamp(text) {
		return d.isOutdated()
	}
	return d.IsRewrittenSince(Version{Text: text})
}

// randomFunction matches a call of the function for random numbers in MySQL and in PostgreSQL.
var randomFunction = regexp.MustCompile(`(?i)\b(rand|random)\s*\(`)

// ChoosesAtRandom reports whether the query of a source that IsFallback can give different answers for the same rows. The fallback copy
// then gives no answer for the keys for which it has seen that.
func (s Source) ChoosesAtRandom() bool {
	opened, _, err := s.openFallback()
	return err == nil && randomFunction.MatchString(opened.File.Get("query"))
}

// openFallback parses the file of a source that IsFallback, and examines its query.
func (s Source) openFallback() (conn.Table, *copyfill.Query, error) {
	table, err := s.openTable()
	if err != nil {
		return conn.Table{}, nil, err
	}
	query, err := reader.NewQuery(table)
	if err != nil {
		return conn.Table{}, nil, fmt.Errorf("%s: %w", s.FallbackFor().Map, err)
	}
	return table, query, nil
}
