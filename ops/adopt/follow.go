package adopt

import (
	"context"
	"errors"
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

// copySuffix is added to the name of a file for an SQL or LDAP server, for a copy that the agent reads. The copy also says how to
// ask for all entries.
const copySuffix = ".postraft"

// canFollow reports whether a raft table can follow the server of this table.
func canFollow(name dict.Name) bool {
	_, err := source.Parse(name.String())
	return err == nil
}

// loadServer reads all entries of a table on an SQL or LDAP server, as the agent will.
func loadServer(ctx context.Context, postfix proxy.Postfix, name dict.Name) (*Source, error) {
	from, err := copyOf(name)
	if err != nil {
		return nil, err
	}
	return readServer(ctx, postfix, from)
}

// copyOf returns the source for the copy of a table's file. If there is no copy yet, the source has the text for it.
func copyOf(name dict.Name) (source.Source, error) {
	path := name.Map + copySuffix
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return source.FromQuery(name.Type, name.Map, path)
	}
	return source.Parse(name.Type + ":" + path)
}

func readServer(ctx context.Context, postfix proxy.Postfix, from source.Source) (*Source, error) {
	_, file, _ := strings.Cut(from.String(), ":")
	s := &Source{Kind: SourceServer, File: file, Type: dict.TypeHash, copy: from.Text}
	content, err := from.Read(ctx, s.Type, new(atomic.Int64), sourcesync.PostmapFinder(postfix))
	if err != nil {
		return nil, err
	}
	s.all, s.Entries, s.Bytes = content.All(), content.Len(), content.Bytes()
	s.notices, s.note = content.Notices, strings.Join(content.Notices, "; ")
	return s, nil
}

// WriteCopies writes the missing copies of files for SQL and LDAP servers. The group of the agent's runDir can read them.
func (p *Plan) WriteCopies(runDir string) error {
	agent, err := os.Stat(runDir)
	for _, t := range p.Verified() {
		if err == nil && t.Source != nil && t.Source.copy != "" {
			err = errors.Join(os.WriteFile(t.Source.File, []byte(t.Source.copy), 0o600),
				os.Chown(t.Source.File, -1, int(agent.Sys().(*syscall.Stat_t).Gid)), os.Chmod(t.Source.File, 0o640))
		}
	}
	return err
}

// addSources adds the lines for postraft.cf with which raft tables follow their servers.
func addSources(s *Steps, tables []*Table) {
	var lines []string
	for _, t := range tables {
		if t.Source != nil && t.Source.Kind == SourceServer {
			lines = append(lines, "    "+t.Raft+"="+t.Name.Type+":"+t.Source.File)
		}
	}
	if lines != nil {
		s.PostraftCF = append(append(s.PostraftCF, "source ="), lines...)
		s.Notes = append(s.Notes, "if postraft.cf has a source already, add these tables to it: only the last source line counts")
	}
}

// sortValues sorts the values in each answer. Postfix has them in the order of the server, a raft table in its own.
func sortValues(answers []Answer) {
	for i := range answers {
		values := strings.Split(answers[i].Value, ",")
		slices.Sort(values)
		answers[i].Value = strings.Join(values, ",")
	}
}
