package tables

// This file lists the cases of TestDryRun_SameVerdict, which runs each case with and without --dry-run and compares the messages.
//
// Each command starts with a new agent that has these tables (all addresses are in example.com):
//
//	recipients   ann, bob and eve
//	aliases      info -> ann; team -> ann, bob
//	synced       30 aliases, synchronized from the file DIR/synced, so that direct edits are refused
//
// The cases of one command share the agent, and run in order: harmless, harmful, refused. A case therefore sees the changes of the earlier
// cases. Most harmful cases leave an alias that points to an unknown recipient, such as nobody@example.com.

import "postraft/cmd/internal/cli"

// verdictChanges are the cases of one command.
type verdictChanges struct {
	harmless verdictChange   // succeeds without a warning
	harmful  []verdictChange // succeed with a warning
	refused  []verdictChange // fail
}

// A verdictChange is one run of a command. In setup and args, DIR is replaced with the test's temporary directory.
type verdictChange struct {
	files map[string]string // the contents of files to write to DIR first, by name
	setup []string          // postraft command lines to run next, which must succeed
	args  string            // the arguments of the command under test

	// versionedTable is needed if args contains INDEX. INDEX is replaced with the version that this table has after setup[0].
	versionedTable string

	wantMessage    string // a part of the warning or the refusal
	wantDryRunExit int    // for a refused change, the exit code of the dry run; usually 0
}

// These setup commands turn the warnings about a table into refusals.
const (
	makeAliasesStrict    = "table set aliases --on-problem refuse"
	makeRecipientsStrict = "table set recipients --on-problem refuse"
)

// These are parts of the expected messages.
const (
	unknownRecipientWarning = "[unknown-recipient]"
	strictTableRefusal      = "make it anyway with --force"
	syncedTableRefusal      = "change the source instead"
)

// verdictCases returns the cases by the name of their command.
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
			{args: "aliases jobs@example.com nobody@example.com", wantMessage: unknownRecipientWarning},
			{
				setup:       []string{"table set aliases --max-entries 4"},
				args:        "aliases news@example.com bob@example.com",
				wantMessage: "max-entries",
			},
		},
		refused: []verdictChange{
			{args: "synced new@example.com ann@example.com", wantMessage: syncedTableRefusal},
			{
				setup:       []string{makeAliasesStrict},
				args:        "aliases news@example.com nobody@example.com",
				wantMessage: strictTableRefusal,
			},
		},
	}
}

func deleteChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases team@example.com --member ann@example.com"},
		harmful:  []verdictChange{{args: "recipients bob@example.com", wantMessage: unknownRecipientWarning}},
		refused: []verdictChange{{
			setup:       []string{makeRecipientsStrict},
			args:        "recipients ann@example.com",
			wantMessage: strictTableRefusal,
		}},
	}
}

func replaceChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "bob@example.com eve@example.com"},
		harmful:  []verdictChange{{args: "eve@example.com nobody@example.com", wantMessage: unknownRecipientWarning}},
		refused: []verdictChange{
			{args: "ann@example.com --remove", wantMessage: "--member SUCCESSOR", wantDryRunExit: cli.ExitData},
			{
				args:           "ann@example.com --remove --table synced",
				wantMessage:    syncedTableRefusal,
				wantDryRunExit: cli.ExitData,
			},
			{
				setup:       []string{makeAliasesStrict},
				args:        "ann@example.com absent@example.com",
				wantMessage: strictTableRefusal,
			},
		},
	}
}

func undoChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{setup: []string{"put aliases info@example.com bob@example.com"}, args: "aliases info@example.com"},
		harmful: []verdictChange{{
			setup:          []string{"put recipients joe@example.com OK", "put aliases jobs@example.com joe@example.com"},
			versionedTable: "recipients",
			args:           "--index INDEX",
			wantMessage:    unknownRecipientWarning,
		}},
		refused: []verdictChange{{
			setup:       []string{"put recipients kim@example.com OK", "put aliases news@example.com kim@example.com", makeRecipientsStrict},
			args:        "recipients kim@example.com",
			wantMessage: strictTableRefusal,
		}},
	}
}

// banFlags are the remaining flags of "postraft ban". A real ban goes into an access table. These cases use aliases and recipients
// instead, because no other table of the test site can cause a warning.
const banFlags = " --for 1h --jail sasl --host mx"

func banChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases sales@example.com bob@example.com" + banFlags},
		harmful: []verdictChange{{
			args:        "aliases jobs@example.com nobody@example.com" + banFlags,
			wantMessage: unknownRecipientWarning,
		}},
		refused: []verdictChange{
			{
				setup:       []string{makeAliasesStrict},
				args:        "aliases news@example.com nobody@example.com" + banFlags,
				wantMessage: strictTableRefusal,
			},
		},
	}
}

func unbanChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			setup: []string{"ban aliases info@example.com bob@example.com" + banFlags},
			args:  "aliases info@example.com --host mx",
		},
		harmful: []verdictChange{{
			setup:       []string{"ban recipients joe@example.com OK" + banFlags, "put aliases jobs@example.com joe@example.com"},
			args:        "recipients joe@example.com --host mx",
			wantMessage: unknownRecipientWarning,
		}},
		refused: []verdictChange{{
			setup: []string{
				"ban recipients kim@example.com OK" + banFlags,
				"put aliases news@example.com kim@example.com",
				makeRecipientsStrict,
			},
			args:        "recipients kim@example.com --host mx",
			wantMessage: strictTableRefusal,
		}},
	}
}

// aliasesWith returns the initial text of the table "aliases", with one more line.
func aliasesWith(line string) string {
	return "info@example.com ann@example.com\nteam@example.com ann@example.com,bob@example.com\n" + line + "\n"
}

func applyChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			files: map[string]string{"tables/aliases": aliasesWith("jobs@example.com bob@example.com")},
			args:  "DIR/tables",
		},
		harmful: []verdictChange{{
			files:       map[string]string{"tables/aliases": aliasesWith("jobs@example.com nobody@example.com")},
			args:        "DIR/tables",
			wantMessage: unknownRecipientWarning,
		}},
		refused: []verdictChange{
			{
				setup:       []string{"put aliases info@example.com eve@example.com"},
				files:       map[string]string{"tables/aliases": "info@example.com bob@example.com\n"},
				args:        "DIR/tables",
				wantMessage: "copy each value",
			},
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
			// These cases, and the refused ones, read the files that the harmless case has written.
			{args: "aliases DIR/broken", wantMessage: unknownRecipientWarning},
			{args: "aliasse DIR/new", wantMessage: `you may mean "aliases"`},
			{args: "partners DIR/new --merge", wantMessage: "check its name"},
		},
		refused: []verdictChange{
			{args: "aliases DIR/new", wantMessage: "import with --merge"},
			{args: "synced DIR/new --merge", wantMessage: syncedTableRefusal},
			{
				setup:       []string{"table drop aliases"},
				args:        "aliases DIR/empty",
				wantMessage: "restore the table with",
			},
		},
	}
}

func tableRestoreChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{
			setup:          []string{"put aliases jobs@example.com bob@example.com", "put aliases jobs@example.com eve@example.com"},
			versionedTable: "aliases",
			args:           "aliases --at-version INDEX",
		},
		harmful: []verdictChange{{
			setup:          []string{"put aliases jobs@example.com nobody@example.com", "put aliases jobs@example.com eve@example.com"},
			versionedTable: "aliases",
			args:           "aliases --at-version INDEX",
			wantMessage:    unknownRecipientWarning,
		}},
		refused: []verdictChange{{
			setup:          []string{"put synced a@example.com ann@example.com --force", "put synced b@example.com ann@example.com --force"},
			versionedTable: "synced",
			args:           "synced --at-version INDEX",
			wantMessage:    syncedTableRefusal,
		}},
	}
}

func setChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{args: "aliases --max-removal 10%"},
		harmful:  []verdictChange{{args: "recipients --max-entries 1 --force", wantMessage: unknownRecipientWarning}},
		refused:  []verdictChange{{args: "synced --max-entries 1", wantMessage: "--max-removal"}},
	}
}

func dropChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{setup: []string{"table create spare"}, args: "spare"},
		harmful:  []verdictChange{{args: "aliases", wantMessage: "[missing-table]"}},
		refused: []verdictChange{{
			setup:       []string{makeRecipientsStrict},
			args:        "recipients",
			wantMessage: strictTableRefusal,
		}},
	}
}

func renameChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{setup: []string{"table create spare"}, args: "spare other"},
		harmful:  []verdictChange{{args: "aliases virtual", wantMessage: "[missing-table]"}},
		refused: []verdictChange{{
			setup:       []string{makeRecipientsStrict},
			args:        "recipients users",
			wantMessage: strictTableRefusal,
		}},
	}
}

func syncChanges() verdictChanges {
	return verdictChanges{
		harmless: verdictChange{files: map[string]string{"synced": manyEntries(31)}, args: "synced"},
		harmful: []verdictChange{{
			files:       map[string]string{"synced": manyEntries(31) + "jobs@example.com nobody@example.com\n"},
			args:        "synced",
			wantMessage: unknownRecipientWarning,
		}},
		refused: []verdictChange{{
			files:       map[string]string{"synced": manyEntries(2)},
			args:        "synced",
			wantMessage: "restore the entries in the source",
		}},
	}
}

func snapshotRestoreChanges() verdictChanges {
	addRecipient := func(address string) []string {
		return []string{"put recipients " + address + " OK", "put aliases jobs@example.com " + address}
	}
	return verdictChanges{
		harmless: verdictChange{
			setup: []string{"snapshot save DIR/start", "put aliases info@example.com bob@example.com"},
			args:  "DIR/start --table aliases",
		},
		harmful: []verdictChange{
			{
				setup:       addRecipient("joe@example.com"),
				args:        "DIR/start --table recipients",
				wantMessage: unknownRecipientWarning,
			},
			{
				setup:       append(addRecipient("kim@example.com"), makeRecipientsStrict),
				args:        "DIR/start --table recipients --force",
				wantMessage: unknownRecipientWarning,
			},
		},
		refused: []verdictChange{
			{
				setup:       append(addRecipient("lee@example.com"), makeRecipientsStrict),
				args:        "DIR/start --table recipients",
				wantMessage: strictTableRefusal,
			},
			{
				setup:       []string{"put synced a@example.com ann@example.com --force"},
				args:        "DIR/start --table synced",
				wantMessage: syncedTableRefusal,
			},
		},
	}
}
