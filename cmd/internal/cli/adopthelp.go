package cli

// adoptFlagGroups returns the sections for the flags in "postraft adopt --help".
func adoptFlagGroups() []flagGroup {
	return []flagGroup{
		{
			title: "What to do:",
			names: []string{"apply", "leave", "repair", "yes", "verbose"},
		},
		{
			title: "Which tables:",
			names: []string{"config-dir", "only", "except", "watch", "caches"},
		},
		{
			title: "Names and contents of the raft tables:",
			names: []string{"name", "prefix", "alias", "keep", "replace", "no-notes"},
		},
		{
			title: "Switching Postfix over:",
			names: []string{"mirror-dir", "no-mirrors", "wait", "force"},
		},
		{
			title: "Migrating by hand or with a template:",
			names: []string{"lines", "verify"},
		},
	}
}
