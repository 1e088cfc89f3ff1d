package verify

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/source"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// This file checks whether a raft table can replace an SQL or LDAP table. The agent would fill the raft table with one query for all
// entries, which is called the source. Postfix instead sends a query for each key:
//
//	source    SELECT address, goto FROM alias
//	Postfix   SELECT goto FROM alias WHERE address = '%s' AND active
//
// The two can disagree, in this example about inactive addresses. So the same keys are looked up in both.

// sampleKeys is the most entries of a source that are looked up through Postfix. Each one costs the server a query.
const sampleKeys = 5000

// A SourceCheck is the result of comparing a source with Postfix. The field Raft of each difference has the answer of the source, which
// is the one that a raft table would give.
type SourceCheck struct {
	Source  string   `json:"source"`  // type:path of the file whose settings were used
	Entries int      `json:"entries"` // how many the source has returned
	Notices []string `json:"notices"` // the known ways in which the source may differ from Postfix
	*Check
}

// Server compares the source of an SQL or LDAP table, given as type:path, with the answers that Postfix gets. It looks up a sample of
// the entries, keys that the source may have missed, and moreKeys.
func Server(ctx context.Context, postfix postcmd.Postfix, table string, moreKeys []string) (*SourceCheck, error) {
	original, err := source.Parse(table)
	if err != nil || !original.IsServer() {
		return nil, api.Errorf(api.Usage, "%q: want mysql:FILE, pgsql:FILE or ldap:FILE, with an absolute path", table)
	}
	settings, err := observe.Read(ctx, postfix)
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err).Advise("the check needs Postfix on this host; see --config-dir")
	}

	tableType, path, _ := strings.Cut(table, ":")
	queryForAll := original
	if !original.AsksForAll() {
		// A migration would add that query in the agent's copy of the .cf file.
		queryForAll, err = load.AgentSource(dict.Name{Type: tableType, Map: path})
		if err != nil {
			return nil, api.Errorf(api.Config, "%v", err)
		}
	}
	queryForAll.FoldsUTF8 = settings.UTF8()
	content, err := load.ReadServer(ctx, postfix, queryForAll, original)
	if err != nil {
		return nil, sourcesync.ClassifyError(err)
	}

	content.ExtraKeys = slices.Concat(moreKeys, content.ExtraKeys)
	content.SkipKeys = (content.Entries - 1) / sampleKeys // This spreads the sample evenly over all entries.
	askSource := func(keys []string) ([]load.Answer, error) { return content.Lookup(keys, settings.UTF8()) }
	check, err := Compare(content, nil, AskPostfix(ctx, postfix, table), askSource)
	if err != nil {
		return nil, explainFailedLookup(err, content, dict.Name{Type: tableType, Map: path})
	}

	result := &SourceCheck{
		Source:  queryForAll.String(),
		Entries: content.Entries,
		Notices: append([]string{}, content.Notices...), // This encodes as [] instead of null.
		Check:   check,
	}
	if content.CFCopyText != "" {
		result.Source = table // The .cf copy was derived from this file, and has not been written.
	}
	return result, nil
}

// explainFailedLookup adds the probable cause to an error of postmap(1), given that the source could read the server.
func explainFailedLookup(err error, content *load.Source, table dict.Name) error {
	if content.Note != "" {
		// postmap gives up at a key that exceeds a limit, which the note then explains.
		return api.Errorf(api.Config, "%v; in the source, %s", err, content.Note)
	}
	if cause := findFalseSpace(table.Map); cause != "" {
		return api.Errorf(api.Config, "%v; %s", err, cause).Advise("type the line again")
	}
	return api.Errorf(api.Config, "%v", err).
		Advise("the source has read %d entries, but Postfix also needs its driver for %s, the query for one key in the file, "+
			"and TLS settings there if the server requires TLS", content.Entries, table.Type)
}

// findFalseSpace describes the first character in a table's file that a source trims as white space, but Postfix does not. It returns ""
// if there is none. It never quotes a value, which may be a password.
func findFalseSpace(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return "" // The error of postmap(1) says that the file is unreadable.
	}
	for _, setting := range maincf.ParseMain(path, string(text)).Assignments {
		for _, part := range []string{setting.Name, setting.Value} {
			trimmed := strings.Replace(part, strings.TrimSpace(part), "", 1)
			if character := dict.Lookalike([]byte(trimmed)); character != "" {
				return fmt.Sprintf("%s:%d: for Postfix, the %s is part of the setting %s",
					path, setting.Line, character, strings.TrimSpace(setting.Name))
			}
		}
	}
	return ""
}
