package adopt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// copySuffix is appended to the name of Postfix's file for an SQL or LDAP server, to name the copy that the agent reads. The copy
// also says how to select all entries.
const copySuffix = ".postraft"

// isServerTable reports whether a raft table can be synchronized from the server of a Postfix table.
func isServerTable(name dict.Name) bool {
	from, err := source.Parse(name.String())
	return err == nil && from.IsServer()
}

// loadServer reads all entries of a table on an SQL or LDAP server, as the agent will.
func loadServer(ctx context.Context, postfix proxy.Postfix, name dict.Name) (*Source, error) {
	original, err := source.Parse(name.String())
	if err != nil {
		return nil, err
	}
	from, err := sourceOfCopy(name)
	if err != nil {
		return nil, err
	}
	return readServer(ctx, postfix, from, original)
}

// sourceOfCopy returns the source for the copy of a table's file. If there is no copy yet, the source has the text for it.
func sourceOfCopy(name dict.Name) (source.Source, error) {
	path := name.Map + copySuffix
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return source.FromQuery(name.Type, name.Map, path)
	}
	return source.Parse(name.Type + ":" + path)
}

// readServer reads the entries of a source, and derives further test keys from the original file, which Postfix uses.
func readServer(ctx context.Context, postfix proxy.Postfix, from, original source.Source) (*Source, error) {
	reading, err := from.Read(ctx, dict.TypeHash, new(atomic.Int64), sourcesync.PostmapFinder(postfix))
	if err != nil {
		return nil, err
	}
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
		note:      strings.Join(deviations, "; "),
		copy:      from.Text,
		extraKeys: probe.Keys,
		notices:   slices.Concat(deviations, probe.Remarks),
		all:       reading.All(),
	}, nil
}

// WriteCopies writes the missing copies of files for SQL and LDAP servers. The group of the agent's runDir can read them.
func (p *Plan) WriteCopies(runDir string) error {
	info, err := os.Stat(runDir)
	if err != nil {
		return err
	}
	group := int(info.Sys().(*syscall.Stat_t).Gid)

	for _, t := range p.Verified() {
		if t.Source == nil || t.Source.copy == "" {
			continue
		}
		if err := writeForGroup(t.Source.File, t.Source.copy, group); err != nil {
			return fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
	}
	return nil
}

// writeForGroup creates a file with a password. No other group can read it at any moment.
func writeForGroup(path, text string, group int) error {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return err
	}
	if err := os.Chown(path, -1, group); err != nil {
		return err
	}
	return os.Chmod(path, 0o640)
}

// addSources adds the lines for postraft.cf that synchronize raft tables from their servers.
func addSources(s *Steps, tables []*Table) {
	var lines []string
	for _, t := range tables {
		if t.Source != nil && t.Source.Kind == SourceServer {
			lines = append(lines, "    "+t.Raft+"="+t.Name.Type+":"+t.Source.File)
		}
	}
	if lines == nil {
		return
	}
	s.PostraftCF = append(s.PostraftCF, "source =")
	s.PostraftCF = append(s.PostraftCF, lines...)
	s.Notes = append(s.Notes, "if postraft.cf already has a source line, add these tables to it: only the last one takes effect")
}
