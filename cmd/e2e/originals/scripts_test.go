package originals

// A random history meets a particular combination of steps only now and then. This file lists the combinations that every run must
// cover. The same rules judge them.

// A script has the steps that one table takes before each run of adopt, by their names.
type script struct {
	kind  string
	steps map[phase][]string
}

// A phase is the time before one run of adopt.
type phase int

// The phases of a site with two rounds.
const (
	beforeMigration phase = iota
	beforeMerge
	beforeRepair
	beforeLastMerge
	beforeRevert
)

func scripts() []script {
	return []script{
		// An old text must not replace newer entries, whether or not it is edited.
		{kind: "hash", steps: map[phase][]string{
			beforeMigration: {"copy only the database"},
			beforeMerge:     {"postmap"},
		}},
		{kind: "passwords", steps: map[phase][]string{
			beforeMigration: {"copy only the database"},
			beforeMerge:     {"add a line", "postmap"},
		}},

		// A new password and a new alias must arrive.
		{kind: "passwords", steps: map[phase][]string{
			beforeMerge:     {"change a line", "postmap"},
			beforeLastMerge: {"change a line"},
		}},
		{kind: "lmdb", steps: map[phase][]string{
			beforeMigration: {"add a line"},
			beforeMerge:     {"add a line", "postmap"},
		}},

		// A repair must end these warnings, and a deleted entry must not return with its text.
		{kind: "lmdb", steps: map[phase][]string{
			beforeMigration: {"postmap -i"},
			beforeRepair:    {"postmap", "copy the migrated database back"},
		}},
		{kind: "hash", steps: map[phase][]string{
			beforeMigration: {"add a line", "postmap"},
			beforeRepair:    {"remove all lines"},
			beforeLastMerge: {"delete", "restore the text"},
		}},

		// A key on which both sides agree is settled, even beside an old difference.
		{kind: "aliases", steps: map[phase][]string{
			beforeMigration: {"add a line"},
			beforeMerge:     {"add a line", "put the last line", "delete the last line's entry"},
		}},
		{kind: "lmdb", steps: map[phase][]string{
			beforeMigration: {"add a line"},
			beforeMerge:     {"put the last line", "remove the last line"},
		}},

		// A conflict stays reported until a repair.
		{kind: "texthash", steps: map[phase][]string{
			beforeMigration: {"add a line"},
			beforeMerge:     {"put another value for the last line", "remove the last line"},
		}},
		{kind: "cidr", steps: map[phase][]string{
			beforeMerge: {"add a line", "put another value for the last line", "add a line"},
		}},

		// adopt examines a file that the agent cannot see, but a repair leaves its old difference alone.
		{kind: "hidden", steps: map[phase][]string{
			beforeMerge: {"change a line", "postmap"},
		}},
		{kind: "hidden", steps: map[phase][]string{
			beforeMigration: {"copy only the database"},
			beforeRepair:    {"touch"},
		}},

		// The revert must not bring back what only an outdated database still has.
		{kind: "passwords", steps: map[phase][]string{
			beforeMigration: {"add a line", "add a line", "postmap"},
			beforeMerge:     {"remove the last line", "change a line"},
			beforeRevert:    {"postmap -i"},
		}},

		// The revert must write a text, and keep it private.
		{kind: "hash", steps: map[phase][]string{
			beforeRevert: {"rename the text"},
		}},
		{kind: "aliases", steps: map[phase][]string{
			beforeRevert: {"replace the text with a comment"},
		}},
		{kind: "passwords", steps: map[phase][]string{
			beforeRevert: {"delete both files"},
		}},
	}
}
