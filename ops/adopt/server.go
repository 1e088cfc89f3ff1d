package adopt

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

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

// sourceOfCopy returns the source for the copy of a table's file. If the copy is missing or outdated, the source has the text for it.
func sourceOfCopy(name dict.Name) (source.Source, error) {
	from, _, err := source.Copy{Kind: name.Type, Original: name.Map}.Update()
	return from, err
}

// readServer reads the entries of a source, and derives further test keys from the original file, which Postfix uses.
func readServer(ctx context.Context, postfix proxy.Postfix, from, original source.Source) (*Source, error) {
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
		note:      strings.Join(deviations, "; "),
		copy:      from.Text,
		server:    from,
		readTime:  readTime,
		extraKeys: probe.Keys,
		notices:   slices.Concat(deviations, probe.Remarks),
		all:       reading.All(),
	}, nil
}

// WriteCopies writes the missing or outdated copies of files for SQL and LDAP servers. The group of the agent's runDir can read them.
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
		if err := writeCopy(t.Source.File, t.Source.copy, os.Geteuid(), group); err != nil {
			return fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
	}
	return nil
}

func (t *Table) isOnServer() bool {
	return t.Source != nil && t.Source.Kind == SourceServer
}

// compareSources notices the raft tables that are already synchronized with another query. Equal entries prove nothing for these: a query
// with the id of its relay may return other rows tomorrow.
func (p *Plan) compareSources(ctx context.Context, agent *client.Client) error {
	if !slices.ContainsFunc(p.Shared(), (*Table).isOnServer) {
		return nil
	}
	states, err := agent.SourceStates(ctx)
	if err != nil {
		return err
	}
	for _, t := range p.Shared() {
		i := slices.IndexFunc(states, func(state api.SourceState) bool { return state.Table == t.Raft })
		if i < 0 || !t.isOnServer() {
			continue
		}
		differs, err := sourcesync.Table{Table: t.Raft, Source: t.Source.server}.Differs(states[i])
		if err != nil {
			return fmt.Errorf("compare %s with the source of the raft table %s: %w", t.Name, t.Raft, err)
		}
		if differs {
			t.otherSource = fmt.Sprintf("the raft table %s is synchronized from %s on %s, which selects its entries differently",
				t.Raft, states[i].Source, states[i].Reader)
			t.Notes = append(t.Notes, t.otherSource+"; "+t.otherSourceAdvice())
		}
	}
	return nil
}

// hasUnsettledSource reports whether the raft table has another source, which the operator has not accepted.
func (p *Plan) hasUnsettledSource(t *Table) bool {
	return t.otherSource != "" && !p.Options.Keep
}

func (t *Table) otherSourceAdvice() string {
	return fmt.Sprintf("give this table another name with --name %s=NAME, or let Postfix use the entries of that source with --keep", t.Name)
}

// addSources adds the lines for postraft.cf that synchronize raft tables from their servers, and says how soon they do.
func (p *Plan) addSources(s *Steps, tables []*Table) {
	var lines, delays []string
	for _, t := range tables {
		if t.isOnServer() && t.otherSource == "" {
			word := agentSetting{name: "source", value: t.Raft + "=" + t.Name.Type + ":" + t.Source.File}
			s.change.addedSettings = append(s.change.addedSettings, word)
			lines = append(lines, "    "+word.value)
			delay := sourcesync.IntervalFor(t.Source.readTime) + t.Source.readTime.Round(time.Second)
			delays = append(delays, fmt.Sprintf("%s for %s", dict.FormatDuration(delay), t.Raft))
		}
	}
	if lines == nil {
		return
	}
	s.PostraftCF = append(s.PostraftCF, "source =")
	s.PostraftCF = append(s.PostraftCF, lines...)
	if !p.Options.Apply {
		s.Notes = append(s.Notes, "if postraft.cf already has a source line, add these tables to it: only the last one takes effect")
	}
	s.Notes = append(s.Notes,
		"one relay with this source is enough; defining it on more relays gives failover",
		"a change on the server reaches Postfix with the next sync, and mail for a new address is rejected until then; "+
			"unless source_interval is set, that takes up to about "+strings.Join(delays, ", "))
}
