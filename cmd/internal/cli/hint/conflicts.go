package hint

// This file says why two flags exclude each other. The commands declare those pairs to cobra, whose own error only repeats their names.

// A Conflict is a flag that cannot be combined with any of some others. All names are without dashes.
type Conflict struct {
	Flag   string
	Others []string
	Reason string // a clause that can follow "because"
	Hint   string // may be empty
}

// Conflicts has the conflicts among the flags of each command.
var Conflicts = map[string][]Conflict{
	"put": {
		{
			Flag:   "member",
			Others: []string{"expires"},
			Reason: "only a whole value can expire, and not one of its recipients",
			Hint:   "give all recipients as the value, with --expires; the earlier value returns afterwards",
		},
		{
			Flag:   "member",
			Others: []string{"note"},
			Reason: "a note belongs to the whole entry, and not to one of its recipients",
			Hint:   "give all recipients as the value, with --note",
		},
	},
	"delete": {{
		Flag:   "member",
		Others: []string{"temporary"},
		Reason: "--member removes one recipient, and --temporary ends the whole temporary value",
	}},
	"get": {
		{Flag: "consistent", Others: []string{"local"}, Reason: "--consistent needs the leader, and --local does not contact it"},
		{Flag: "consistent", Others: []string{"explain"}, Reason: "--explain also answers without a leader, and shows the age of the data"},
	},
	"merge":           {{Flag: "force", Others: []string{"discard"}, Reason: "either the file is right, or the table"}},
	"table import":    {{Flag: "utf8", Others: []string{"no-utf8"}, Reason: "the keys of a table are either UTF-8 or plain bytes"}},
	"table export":    exportConflicts,
	"snapshot export": exportConflicts,
	"token set": {
		{Flag: "table", Others: []string{"all-tables"}, Reason: "a token is either restricted to some tables or not"},
		{Flag: "domain", Others: []string{"all-domains"}, Reason: "a token is either restricted to some domains or not"},
	},
	"status": {
		{
			Flag:   "ready",
			Others: []string{"all", "check", "wait-index"},
			Reason: "--ready only tests whether this node serves lookups now, and prints nothing",
		},
		{Flag: "check", Others: []string{"all", "verbose"}, Reason: "--check prints only the verdict and the problems"},
	},
	"adopt": {
		{Flag: "keep", Others: []string{"replace"}, Reason: "an existing raft table is either kept or overwritten"},
		{Flag: "apply", Others: []string{"lines"}, Reason: "--apply makes the changes, and --lines only prints them"},
		{Flag: "mirror-dir", Others: []string{"no-mirrors"}, Reason: "that directory is only for mirrors"},
		{
			Flag:   "verify",
			Others: []string{"yes", "lines", "alias", "leave", "apply", "force"},
			Reason: "--verify only compares tables, and neither plans nor changes anything",
		},
		{Flag: "leave", Others: []string{"only", "except"}, Reason: "--leave returns all tables of this Postfix instance at once"},
		{
			Flag:   "leave",
			Others: []string{"watch", "repair", "prefix", "alias", "caches", "replace", "keep", "no-notes", "mirror-dir", "no-mirrors"},
			Reason: "--leave ends a migration, and the other flag says how to carry one out",
		},
	},
}

// exportConflicts are those of both commands that export tables.
var exportConflicts = []Conflict{{
	Flag:   "all",
	Others: []string{"format", "separator"},
	Reason: "--all chooses the format of each file itself",
	Hint:   "for CSV, export one table at a time",
}}
