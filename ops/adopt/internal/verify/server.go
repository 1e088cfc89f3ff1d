package verify

import (
	"context"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/sourcesync"
	"postraft/proxy"
)

// A source reads all entries of an SQL or LDAP table with one query, whereas Postfix sends another query for each key. The two can
// disagree, for example about inactive accounts. This file compares their answers.

// sampleKeys limits the keys of a source that Server looks up. Each one costs the server a query.
const sampleKeys = 5000

// A SourceCheck is the result of Server. In its differences, Raft is the answer of the source.
type SourceCheck struct {
	Source  string   `json:"source"`  // what was read
	Entries int      `json:"entries"` // in the reading
	Notices []string `json:"notices"` // the notices and remarks of source.Reading and source.Probe
	*Check
}

// Server reads all entries of a table on an SQL or LDAP server, and compares them with the answers that Postfix gets with the
// same file. It looks up a sample of the entries, the keys of a source.Probe, and moreKeys. A file without a query for all entries
// is read through the copy that a migration would write.
func Server(ctx context.Context, postfix proxy.Postfix, table string, moreKeys []string) (*SourceCheck, error) {
	original, err := source.Parse(table)
	if err != nil || !original.IsServer() {
		return nil, api.Errorf(api.Usage, "%q: want mysql:FILE, pgsql:FILE or ldap:FILE, with an absolute path", table)
	}
	settings, err := observe.Read(ctx, postfix)
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).Advise("the check needs Postfix on this host; see --config-dir")
	}

	kind, path, _ := strings.Cut(table, ":")
	from := original
	if !original.AsksForAll() {
		from, err = load.SourceOfCopy(dict.Name{Type: kind, Map: path})
		if err != nil {
			return nil, api.Errorf(api.Config, "%v", err)
		}
	}
	read, err := load.ReadServer(ctx, postfix, from, original)
	if err != nil {
		return nil, sourcesync.ClassifyError(err)
	}
	read.ExtraKeys = append(slices.Clone(moreKeys), read.ExtraKeys...)
	read.SkipKeys = (read.Entries - 1) / sampleKeys

	check, err := Compare(read, nil,
		AskPostfix(ctx, postfix, table),
		func(keys []string) ([]load.Answer, error) { return read.Lookup(keys, settings.UTF8()) })
	if err != nil && read.Note != "" {
		// postmap gives up at a key that exceeds a limit, which a notice then explains.
		return nil, api.Errorf(api.Config, "%v; in the source, %s", err, read.Note)
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).
			Advise("the source has read %d entries, but Postfix also needs its driver for %s, the query for one key in the file, "+
				"and TLS settings there if the server requires TLS", read.Entries, kind)
	}

	result := &SourceCheck{
		Source:  table,
		Entries: read.Entries,
		Notices: append([]string{}, read.Notices...), // This encodes as [] instead of null.
		Check:   check,
	}
	if read.CopyText == "" {
		result.Source = from.String()
	}
	return result, nil
}
