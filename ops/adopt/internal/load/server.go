package load

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// This file reads all entries of an SQL or LDAP table from its server, as the agent will after the migration. Two files describe such a
// table, and a source.Source stands for each:
//
//	the original    /etc/postfix/virtual.cf            Postfix's file, with a query for one key
//	the .cf copy    /etc/postfix/virtual.cf.postraft   the agent's file, which adds a query for all entries
//
// The .cf copy need not exist yet, and nothing is written here. Its text is derived in memory, and returned in Source.CFCopyText.

// IsServerTable reports whether a raft table can be synchronized from the server of a Postfix table.
func IsServerTable(name dict.Name) bool {
	parsed, err := source.Parse(name.String())
	return err == nil && parsed.IsServer()
}

// loadServer reads all entries of a table on an SQL or LDAP server, as the agent will. smtputf8 is as for Table.
func loadServer(ctx context.Context, postfix postcmd.Postfix, name dict.Name, smtputf8 bool) (*Source, error) {
	original, err := source.Parse(name.String())
	if err != nil {
		return nil, err
	}
	cfCopy, err := AgentSource(name)
	if err != nil {
		return nil, err
	}
	cfCopy.FoldsUTF8 = smtputf8
	return ReadServer(ctx, postfix, cfCopy, original)
}

// AgentSource returns the source that reads a table with the agent's copy of its .cf file. If that is missing or outdated, the result
// carries the right text, and can be read all the same.
func AgentSource(name dict.Name) (source.Source, error) {
	from, err := source.Parse(name.String() + source.CopySuffix)
	if err != nil {
		return source.Source{}, err
	}
	cfCopy, _ := from.Duplicate()
	updated, _, err := cfCopy.Update() // Update only computes the text.
	return updated, err
}

// ReadServer reads all entries with the query of cfCopy. It also uses the query of original to find keys that those entries may lack,
// so that a later comparison with Postfix tests them.
func ReadServer(ctx context.Context, postfix postcmd.Postfix, cfCopy, original source.Source) (*Source, error) {
	start := time.Now()
	progress := new(atomic.Int64) // Nothing displays it here.
	entries, err := cfCopy.Read(ctx, dict.TypeHash, progress, sourcesync.PostmapFinder(postfix))
	if err != nil {
		return nil, err
	}
	readTime := time.Since(start)
	sample, err := original.SampleKeys(ctx, entries.Content)
	if err != nil {
		return nil, err
	}

	// Notices call for a correction, and remarks help to interpret a comparison. The operator sees both. The note of the table has
	// only those about the entries, and the report of a comparison also those about the test keys.
	aboutEntries := slices.Concat(entries.Notices, entries.Remarks)
	_, path, _ := strings.Cut(cfCopy.String(), ":")
	return &Source{
		Kind:           SourceServer,
		File:           path,
		Type:           dict.TypeHash,
		All:            entries.All(),
		Entries:        entries.Len(),
		Bytes:          entries.Bytes(),
		Note:           strings.Join(aboutEntries, "; "),
		Server:         cfCopy,
		CFCopyText:     cfCopy.Text,
		ReadTime:       readTime,
		Notices:        slices.Concat(aboutEntries, sample.Remarks),
		IgnoresAccents: sample.IgnoresAccents,
		Deviations:     entries.Deviations,
		ExtraKeys:      sample.Keys,
	}, nil
}

// DomainFiles returns the files that the setting "domain" of an SQL or LDAP table names, as lists or as tables.
func DomainFiles(table dict.Name) []string {
	text, _ := os.ReadFile(table.Map) // A file that cannot be read names nothing.
	var paths []string
	domains, _ := cfedit.ParseMain(text).Value("domain")
	for _, pattern := range maincf.ParseMatchList(domains) {
		path := dict.TrimProxy(pattern.Text)
		if name, err := dict.ParseName(path); err == nil {
			path = name.Map + dict.DatabaseSuffix(name.Type)
		}
		if filepath.IsAbs(path) {
			paths = append(paths, path)
		}
	}
	return paths
}
