package load

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// Postfix's file for an SQL or LDAP table has a query for one key. The agent needs a query for all entries, and reads it from a copy
// of that file (see source.Copy). This file reads the server as the agent will, before that copy is written.

// IsServerTable reports whether a raft table can be synchronized from the server of a Postfix table.
func IsServerTable(name dict.Name) bool {
	from, err := source.Parse(name.String())
	return err == nil && from.IsServer()
}

// loadServer reads all entries of a table on an SQL or LDAP server, as the agent will.
func loadServer(ctx context.Context, postfix proxy.Postfix, name dict.Name) (*Source, error) {
	original, err := source.Parse(name.String())
	if err != nil {
		return nil, err
	}
	from, err := SourceOfCopy(name)
	if err != nil {
		return nil, err
	}
	return ReadServer(ctx, postfix, from, original)
}

// SourceOfCopy returns the source for the copy of a table's file. If the copy is missing or outdated, the source has the text for it.
func SourceOfCopy(name dict.Name) (source.Source, error) {
	from, _, err := source.Copy{Kind: name.Type, Original: name.Map}.Update()
	return from, err
}

// ReadServer reads the entries of a source, and derives further test keys from the original file, which Postfix uses.
func ReadServer(ctx context.Context, postfix proxy.Postfix, from, original source.Source) (*Source, error) {
	start := time.Now()
	reading, err := from.Read(ctx, dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(postfix))
	if err != nil {
		return nil, err
	}
	readTime := time.Since(start)
	probe, err := original.Probe(ctx, reading.Content)
	if err != nil {
		return nil, err
	}

	_, file, _ := strings.Cut(from.String(), ":")
	deviations := slices.Concat(reading.Notices, reading.Remarks)
	return &Source{
		Kind:      SourceServer,
		File:      file,
		Type:      dict.TypeHash,
		Entries:   reading.Len(),
		Bytes:     reading.Bytes(),
		Note:      strings.Join(deviations, "; "),
		CopyText:  from.Text,
		Server:    from,
		ReadTime:  readTime,
		ExtraKeys: probe.Keys,
		Notices:   slices.Concat(deviations, probe.Remarks),
		All:       reading.All(),
	}, nil
}
