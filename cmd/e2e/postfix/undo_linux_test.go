package postfix

// People paste an undo without reading it, so this test does the same. It makes random changes on a terminal, and runs the printed text in
// a shell. These invariants must hold:
//
//   - After the undo, all entries, notes, expiries, settings and tokens are as before the change.
//   - An undo prints an undo too, which leads to the state after the change.
//   - The writes of verify(8) to its cache prevent neither.
//   - Nor do changes that people make between a restore and its undo, and none of them is lost (undobusy_linux_test.go).
//   - The cluster that the shell reaches by default never changes.

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestPrintedUndo runs three seeds. UNDO_SEED sets the first.
func TestPrintedUndo(t *testing.T) {
	t.Parallel()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("UNDO_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	for seed := first; seed < first+3; seed++ {
		t.Run("seed="+strconv.FormatUint(seed, 10), func(t *testing.T) {
			if seed != first {
				testkit.Long(t)
			}
			s := newUndoSite(t, seed)
			untouched := s.versions(s.bystander)
			rounds := testkit.Size(1, 5)
			for range rounds {
				s.runRound()
				s.undoRestoreOnBusySite()
			}
			if now := s.versions(s.bystander); now != untouched {
				t.Errorf("the default cluster has changed from %s to %s", untouched, now)
			}
		})
	}
}

// runRound undoes each kind of change once, in random order.
func (s *undoSite) runRound() {
	const maxAttempts = 100
	changes := s.randomChanges()
	for _, i := range s.random.Perm(len(changes)) {
		for attempt := 1; ; attempt++ {
			arguments := changes[i]()
			if s.changeAndUndo(arguments) {
				break
			}
			if attempt == maxAttempts {
				s.t.Fatalf("no change such as %q has printed an undo", arguments)
			}
		}
	}
}

// changeAndUndo runs postraft with some arguments, and checks the undo. It returns false if none is printed.
func (s *undoSite) changeAndUndo(arguments string) bool {
	isRestore := strings.HasPrefix(arguments, "snapshot restore")
	recent := s.expand("recent{N}@relay.test")
	if isRestore {
		s.awaitVerified(recent)
	}
	before := s.state()
	cacheSettings := s.cacheSettings()

	screen, err := s.paste(s.selectAgent(arguments))
	after := s.state()
	undo := printedUndo(screen)
	if len(undo) == 0 {
		// A random change may be refused, or have no effect. Besides those, only a new expiry of a token or a table may lack an exact undo.
		setsExpiry := strings.HasPrefix(arguments, "token set --expires") || strings.Contains(arguments, "--expire-after")
		if err != nil || !setsExpiry {
			s.wantState("a command without an undo", before)
		}
		return false
	}
	kit.Must(s.t, err)
	if isRestore {
		s.awaitVerified(recent) // A full restore has removed this entry, so verify(8) writes it again.
	}

	redo, isComplete := s.pasteAll(undo)
	s.wantState("the undo", before)
	if now := s.cacheSettings(); now != cacheSettings {
		s.t.Fatalf("the settings of the cache are %+v, want %+v", now, cacheSettings)
	}
	// Most changes are made again, so that later ones start from many different states.
	if isComplete && s.random.IntN(4) > 0 {
		s.pasteAll(redo)
		s.wantState("the undo of the undo", after)
	}
	return true
}

// pasteAll runs commands that must succeed, and returns the undo of them all. isComplete is false if one of them has printed none.
func (s *undoSite) pasteAll(commands []string) (undo []string, isComplete bool) {
	isComplete = true
	for _, command := range commands {
		screen, err := s.paste(command)
		if err != nil {
			s.t.Fatalf("the printed command %s has failed: %v", command, err)
		}
		if strings.Contains(command, undoCache) {
			continue // The cache keeps changing, so it has no state to return to.
		}
		printed := printedUndo(screen)
		isComplete = isComplete && len(printed) > 0
		undo = slices.Concat(printed, undo)
	}
	return undo, isComplete
}

// undoText matches "To undo:" or a longer heading, and the commands that follow it.
var undoText = regexp.MustCompile(`To undo[^:]*:((?:\s+postraft .*)+)`)

func printedUndo(screen string) []string {
	match := undoText.FindStringSubmatch(screen)
	if match == nil {
		return nil
	}
	return strings.Split(strings.TrimSpace(match[1]), "\n")
}

// randomChanges returns a function for each kind of change that prints an undo. It prepares a random change, and returns its arguments.
func (s *undoSite) randomChanges() []func() string {
	const (
		key     = `-- {virtual|access} {info@alias.test|Sales@alias.test|"o'neil@alias.test"|'$HOME;@alias.test'|-x@alias.test}`
		network = "clients {192.0.2.1|192.0.2.0/24|2001:DB8::1}"
		value   = " {ann|bob|eve}@example.net"
		details = "{|--note 'ticket {N}'|--note ''} {||--expires 2h|--expires 3d} "
		ban     = "ban --for {1|2|3}h --host mx1 --jail {sasl|rcpt} "
		spare   = "spare{1|2|3}"
	)
	// The last template is the change. The others prepare it, and may fail if an earlier change has done their work.
	templates := [][]string{
		{"put {|--no-fold} " + details + key + value},
		{"put " + details + network + " {OK|REJECT}"},
		{"put virtual team@alias.test ann@example.net", "put virtual team@alias.test --member" + value},
		{"put " + details + key + value, "delete {||--temporary} " + key},
		{"put " + network + " OK", "delete " + network},
		{"put virtual team@alias.test ann@example.net,bob@example.net", "delete virtual team@alias.test --member" + value},
		{"put " + key + value, "replace --force" + value + " {zoe@example.net|--remove}"},
		{"put " + details + key + value, "undo " + key},
		{ban + "{" + key + "|" + network + "} REJECT"},
		{"ban clients 192.0.2.9 REJECT --for 1h --host mx1 --jail sasl", "ban clients 192.0.2.9 DEFER --for {N}m --host mx1 --jail sasl"},
		{ban + network + " REJECT", "unban --host mx1 {|--jail sasl} " + network},
		{ban + key + " REJECT", "unban --host mx1 " + key},
		{"table import {virtual|access|" + spare + "} files/virtual --force {|--merge} {|--notes} {||--no-utf8|--utf8}"},
		{"table import {clients files/clients.cidr|checks files/checks.regexp} --force"},
		{"apply files --force"},
		{"table drop " + spare, "table create " + spare + " {--type cidr|--max-entries 500|--on-problem refuse}"},
		{"table import " + spare + " files/virtual --notes", "table drop " + spare},
		{"table create " + spare, "table drop " + spare, "table rename " + spare + " " + spare},
		{"table set {virtual|clients} --max-staleness {1h|90m|off} --on-problem {warn|refuse|ignore}"},
		{"table set virtual --max-removal {20|70|100}%"},
		{"table set access --force {--expire-after {7d|30d|off}|--max-entries {500|900|off}|--write-deadline {1s|off}}"},
		{"table import virtual files/virtual --merge", "table set virtual --max-entries 1 --force"},
		{`token create {|--write} {|--expires 9d} -- {new|-new|"o'neil"}{N}`},
		{"token create desk", "token set {|--expires 1d|--expires never} desk --write={true|false} {--table virtual|--all-tables}"},
		{"put " + key + value, "snapshot restore first.snapshot --table {virtual|access} {|--table clients}"},
		{"token revoke desk", "token create {desk|new{N}} --admin", "snapshot restore first.snapshot"},
		{
			"snapshot save recent.snapshot",
			"token {revoke|create} desk",
			"table set virtual --on-problem {warn|refuse}",
			"table drop " + spare,
			"table create " + spare + " {--type cidr|--max-entries 500}",
			"apply files --force",
			"snapshot restore recent.snapshot",
		},
		{
			"table import limited files/virtual --force",
			"table set limited --max-entries 1 --force",
			"snapshot save recent.snapshot",
			"table set limited --max-entries {off|100}",
			"table import limited files/virtual --force",
			"snapshot restore recent.snapshot {|--table limited}",
		},
	}

	changes := []func() string{s.prepareTableRestore}
	for _, steps := range templates {
		changes = append(changes, func() string {
			s.writeFiles()
			for _, step := range steps[:len(steps)-1] {
				s.paste(s.selectAgent(s.expand(step)))
			}
			return s.expand(steps[len(steps)-1])
		})
	}
	return changes
}

func (s *undoSite) prepareTableRestore() string {
	name := s.expand("{virtual|clients|checks}")
	table, err := s.agent.Admin(testkit.Patience).Table(s.t.Context(), name)
	kit.Must(s.t, err)
	s.writeFiles()
	s.mustRun("apply files --force")
	return "table restore " + name + " --at-version " + strconv.FormatUint(table.Version, 10)
}
