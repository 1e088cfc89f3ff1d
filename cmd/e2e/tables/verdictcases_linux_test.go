package tables

// This file has the changes for TestDryRun_SameVerdict. Each command gets a new verdictSite, and its changes run in the order in which
// they are written here. So a change sees what the earlier ones have left.

import "postraft/cmd/internal/cli"

// verdictChanges are the changes of one command.
type verdictChanges struct {
	harmless verdictChange
	harmful  []verdictChange // succeed with a warning
	refused  []verdictChange
}

// A verdictChange is one use of a command. In args and before, DIR stands for a directory of the test.
type verdictChange struct {
	files   map[string]string // are written to DIR first
	before  []string          // command lines that must succeed
	indexOf string            // the table whose version, after the first of those lines, INDEX stands for in args
	args    string            // follow the name of the command

	says       string // a part of the warning or the refusal
	dryRunCode int    // of a refused change
}

const (
	aliasesRefuse    = "table set aliases --on-problem refuse"
	recipientsRefuse = "table set recipients --on-problem refuse"

	// These are parts of messages.
	unknownRecipient = "[unknown-recipient]"
	hasProblems      = "make it anyway with --force"
	hasSource        = "change the source instead"
)

func verdictCases() map[string]verdictChanges {
	return map[string]verdictChanges{
		"put":              putChanges(),
		"delete":           deleteChanges(),
		"replace":          replaceChanges(),
		"undo":             undoChanges(),
		"ban":              banChanges(),
		"unban":            unbanChanges(),
		"apply":            applyChanges(),
		"table import":     importChanges(),
		"table restore":    tableRestoreChanges(),
		"table set":        setChanges(),
		"table drop":       dropChanges(),
		"table rename":     renameChanges(),
		"source sync":      syncChanges(),
		"snapshot restore": snapshotRestoreChanges(),
	}
}

func putChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases sales@example.com bob@example.com"},
		harmful: []verdictChange{
			{args: "aliases jobs@example.com nobody@example.com", says: unknownRecipient},
			{before: []string{"table set aliases --max-entries 4"}, args: "aliases news@example.com bob@example.com", says: "max-entries"},
		},
		refused: []verdictChange{
			{args: "synced new@example.com ann@example.com", says: hasSource},
			{before: []string{aliasesRefuse}, args: "aliases news@example.com nobody@example.com", says: hasProblems},
		},
	}
}

func deleteChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases team@example.com --member ann@example.com"},
		harmful:  []verdictChange{{args: "recipients bob@example.com", says: unknownRecipient}},
		refused:  []verdictChange{{before: []string{recipientsRefuse}, args: "recipients ann@example.com", says: hasProblems}},
	}
}

func replaceChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "bob@example.com eve@example.com"},
		harmful:  []verdictChange{{args: "eve@example.com nobody@example.com", says: unknownRecipient}},
		refused: []verdictChange{
			{args: "ann@example.com --remove", says: "add another recipient", dryRunCode: cli.ExitData},
			{args: "ann@example.com --remove --table synced", says: hasSource, dryRunCode: cli.ExitData},
			{before: []string{aliasesRefuse}, args: "ann@example.com absent@example.com", says: hasProblems},
		},
	}
}

func undoChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{before: []string{"put aliases info@example.com bob@example.com"}, args: "aliases info@example.com"},
		harmful: []verdictChange{{
			before:  []string{"put recipients joe@example.com OK", "put aliases jobs@example.com joe@example.com"},
			indexOf: "recipients",
			args:    "--index INDEX",
			says:    unknownRecipient,
		}},
		refused: []verdictChange{{
			before: []string{"put recipients kim@example.com OK", "put aliases news@example.com kim@example.com", recipientsRefuse},
			args:   "recipients kim@example.com",
			says:   hasProblems,
		}},
	}
}

// banFlags completes a ban. Bans are usually in an access table, but only aliases and recipients can have a problem on this site.
const banFlags = " --for 1h --jail sasl --host mx"

func banChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases sales@example.com bob@example.com" + banFlags},
		harmful:  []verdictChange{{args: "aliases jobs@example.com nobody@example.com" + banFlags, says: unknownRecipient}},
		refused: []verdictChange{
			{before: []string{aliasesRefuse}, args: "aliases news@example.com nobody@example.com" + banFlags, says: hasProblems},
		},
	}
}

func unbanChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			before: []string{"ban aliases info@example.com bob@example.com" + banFlags},
			args:   "aliases info@example.com --host mx",
		},
		harmful: []verdictChange{{
			before: []string{"ban recipients joe@example.com OK" + banFlags, "put aliases jobs@example.com joe@example.com"},
			args:   "recipients joe@example.com --host mx",
			says:   unknownRecipient,
		}},
		refused: []verdictChange{{
			before: []string{"ban recipients kim@example.com OK" + banFlags, "put aliases news@example.com kim@example.com", recipientsRefuse},
			args:   "recipients kim@example.com --host mx",
			says:   hasProblems,
		}},
	}
}

// aliasesWith returns the aliases of a new verdictSite, with one more line.
func aliasesWith(line string) string {
	return "info@example.com ann@example.com\nteam@example.com ann@example.com,bob@example.com\n" + line + "\n"
}

func applyChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{files: map[string]string{"tables/aliases": aliasesWith("jobs@example.com bob@example.com")}, args: "DIR/tables"},
		harmful: []verdictChange{{
			files: map[string]string{"tables/aliases": aliasesWith("jobs@example.com nobody@example.com")},
			args:  "DIR/tables",
			says:  unknownRecipient,
		}},
		refused: []verdictChange{
			{before: []string{"put aliases info@example.com eve@example.com"}, args: "DIR/tables", says: "copy their changes"},
		},
	}
}

func importChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			files: map[string]string{
				"more":   aliasesWith("jobs@example.com bob@example.com"),
				"broken": aliasesWith("jobs@example.com nobody@example.com"),
				"new":    "news@example.com bob@example.com\n",
				"empty":  "",
			},
			args: "aliases DIR/more",
		},
		harmful: []verdictChange{
			{args: "aliases DIR/broken", says: unknownRecipient},
			{args: "aliasse DIR/new", says: `you may mean "aliases"`},
			{args: "partners DIR/new --merge", says: "check its name"},
		},
		refused: []verdictChange{
			{args: "aliases DIR/new", says: "import with --merge"},
			{args: "synced DIR/new --merge", says: hasSource},
			{before: []string{"table drop aliases"}, args: "aliases DIR/empty", says: "restore the table with"},
		},
	}
}

func tableRestoreChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			before:  []string{"put aliases jobs@example.com bob@example.com", "put aliases jobs@example.com eve@example.com"},
			indexOf: "aliases",
			args:    "aliases --at-version INDEX",
		},
		harmful: []verdictChange{{
			before:  []string{"put aliases jobs@example.com nobody@example.com", "put aliases jobs@example.com eve@example.com"},
			indexOf: "aliases",
			args:    "aliases --at-version INDEX",
			says:    unknownRecipient,
		}},
		refused: []verdictChange{{
			before:  []string{"put synced a@example.com ann@example.com --force", "put synced b@example.com ann@example.com --force"},
			indexOf: "synced",
			args:    "synced --at-version INDEX",
			says:    hasSource,
		}},
	}
}

func setChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases --max-removal 10%"},
		harmful:  []verdictChange{{args: "recipients --max-entries 1 --force", says: unknownRecipient}},
		refused:  []verdictChange{{args: "synced --max-entries 1", says: "--max-removal"}},
	}
}

func dropChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{before: []string{"table create spare"}, args: "spare"},
		harmful:  []verdictChange{{args: "aliases", says: "[missing-table]"}},
		refused:  []verdictChange{{before: []string{recipientsRefuse}, args: "recipients", says: hasProblems}},
	}
}

func renameChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{before: []string{"table create spare"}, args: "spare other"},
		harmful:  []verdictChange{{args: "aliases virtual", says: "[missing-table]"}},
		refused:  []verdictChange{{before: []string{recipientsRefuse}, args: "recipients users", says: hasProblems}},
	}
}

func syncChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{files: map[string]string{"synced": manyEntries(31)}, args: "synced"},
		harmful: []verdictChange{{
			files: map[string]string{"synced": manyEntries(31) + "jobs@example.com nobody@example.com\n"},
			args:  "synced",
			says:  unknownRecipient,
		}},
		refused: []verdictChange{{files: map[string]string{"synced": manyEntries(2)}, args: "synced", says: "restore the entries in the source"}},
	}
}

func snapshotRestoreChanges() verdictChanges {
	addRecipient := func(address string) []string {
		return []string{"put recipients " + address + " OK", "put aliases jobs@example.com " + address}
	}
	return verdictChanges{
		harmless: verdictChange{
			before: []string{"snapshot save DIR/start", "put aliases info@example.com bob@example.com"},
			args:   "DIR/start --table aliases",
		},
		harmful: []verdictChange{
			{before: addRecipient("joe@example.com"), args: "DIR/start --table recipients", says: unknownRecipient},
			{
				before: append(addRecipient("kim@example.com"), recipientsRefuse),
				args:   "DIR/start --table recipients --force",
				says:   unknownRecipient,
			},
		},
		refused: []verdictChange{
			{before: append(addRecipient("lee@example.com"), recipientsRefuse), args: "DIR/start --table recipients", says: hasProblems},
			{before: []string{"put synced a@example.com ann@example.com --force"}, args: "DIR/start --table synced", says: hasSource},
		},
	}
}
