package adoptcmd

import "postraft/cmd/internal/cli/app"

// FlagGroups returns the sections for the flags in "postraft adopt --help".
func FlagGroups() []app.FlagGroup {
	return []app.FlagGroup{
		{
			Title: "What to do:",
			Names: []string{"apply", "leave", "repair", "yes", "verbose"},
		},
		{
			Title: "Which tables:",
			Names: []string{"config-dir", "only", "except", "watch", "caches"},
		},
		{
			Title: "Names and contents of the raft tables:",
			Names: []string{"name", "prefix", "alias", "keep", "replace", "no-notes"},
		},
		{
			Title: "Switching Postfix over:",
			Names: []string{"mirror-dir", "no-mirrors", "wait", "force"},
		},
		{
			Title: "Migrating by hand or with a template:",
			Names: []string{"lines", "verify"},
		},
	}
}
