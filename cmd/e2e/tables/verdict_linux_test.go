package tables

// A command and its dry run must give the same verdict: whatever the command prints as a refusal, a warning or advice, the dry run prints
// in the same words. The dry run may say more.
//
// The test finds the commands in the program itself. A new command with --dry-run fails the test until verdictCases has cases for it.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/cli/cmderr"
	"postraft/cmd/internal/kit"
	"postraft/ops/opstest"
)

// TestDryRun_SameVerdict runs a harmless, a harmful and some refused changes of each command both ways, and compares what they say.
func TestDryRun_SameVerdict(t *testing.T) {
	t.Parallel()
	cases := verdictCases()
	commands := commandsWithDryRun(cli.NewRootCommand(cli.Config{}))
	if len(commands) != len(cases) {
		t.Errorf("there are cases for %d commands, but %d have --dry-run: %q", len(cases), len(commands), commands)
	}
	for _, command := range commands {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			changes, isKnown := cases[command]
			if !isKnown || len(changes.refused) == 0 || len(changes.harmful) == 0 {
				t.Fatal("add a harmless, a harmful and a refused change to verdictCases")
			}
			site := newVerdictSite(t)
			site.compareHarmless(command, changes.harmless)
			for _, change := range changes.harmful {
				site.compareHarmful(command, change)
			}
			for _, change := range changes.refused {
				site.compareRefused(command, change)
			}
		})
	}
}

func commandsWithDryRun(cmd *cobra.Command) []string {
	var names []string
	if cmd.Flags().Lookup("dry-run") != nil {
		names = append(names, cmderr.CommandName(cmd))
	}
	for _, child := range cmd.Commands() {
		names = append(names, commandsWithDryRun(child)...)
	}
	return names
}

// TestDryRun_AdvisesMember ensures that both put and its dry run suggest --member when a list of recipients is overwritten. Only a
// terminal gets this advice, so the comparison of piped output does not cover it.
func TestDryRun_AdvisesMember(t *testing.T) {
	t.Parallel()
	terminal := newDesk(t) // terminal.sees runs a command, and checks its exit code and output. "..." matches any text.
	terminal.OK("put", "virtual", "team@example.com", "ann@example.com, bob@example.com")
	const put, advice = "put virtual team@example.com eve@example.com", "...To add a recipient and keep the others, use --member..."
	terminal.sees(put+" --dry-run", cli.ExitOK, advice)
	terminal.sees(put, cli.ExitOK, advice)
}

// A verdictSite is a running agent with a Postfix configuration that uses these tables:
//
//	recipients   ann@, bob@ and eve@example.com
//	aliases      info@example.com for ann@, and team@example.com for ann@ and bob@
//	synced       30 more aliases, from the file DIR/synced, which is its source
type verdictSite struct {
	*clitest.Node
	t   *testing.T
	dir string // replaces DIR in command lines
}

func newVerdictSite(t *testing.T) verdictSite {
	dir := kit.ShortDir(t)
	source := filepath.Join(dir, "synced")
	clitest.WriteFile(t, source, []byte(manyEntries(30)))
	kit.Must(t, os.Mkdir(filepath.Join(dir, "tables"), 0o700))

	kit.NeedPostfixCommands(t)
	writeOldFile(t, filepath.Join(dir, "main.cf"), strings.Replace(mailSiteMainCF, "raft:aliases", "raft:aliases proxy:raft:synced", 1))
	writeOldFile(t, filepath.Join(dir, "master.cf"), mailSiteMasterCF)

	n := clitest.StartAgent(t, "--postfix-config", dir, "--source", "synced={command:/bin/cat "+source+"}", "--source-interval", "1h")
	n.Must("ann@example.com OK\nbob@example.com OK\neve@example.com OK\n", "table", "import", "recipients", "-")
	n.Must("info@example.com ann@example.com\nteam@example.com ann@example.com,bob@example.com\n", "table", "import", "aliases", "-")
	n.Finds("synced", "user0@example.com", "ann@example.com")
	awaitText(t, n, "relay_recipient_maps", "table", "list")
	return verdictSite{Node: n, t: t, dir: dir}
}

// prepare writes the files of a change and runs its setup commands. It returns the whole command line of the change.
func (s verdictSite) prepare(command string, change verdictChange) []string {
	for name, text := range change.files {
		clitest.WriteFile(s.t, filepath.Join(s.dir, name), []byte(text))
	}
	split := func(line string) []string { return strings.Fields(strings.ReplaceAll(line, "DIR", s.dir)) }
	args := change.args
	for i, line := range change.setup {
		if result := s.Run(split(line)...); result.Code != cli.ExitOK {
			s.t.Fatalf("%s: %+v", line, result)
		}
		if i == 0 && change.versionedTable != "" {
			args = strings.ReplaceAll(args, "INDEX", fmt.Sprint(s.versionOf(change.versionedTable)))
		}
	}
	return split(command + " " + args)
}

// versionOf returns the current version of a table, from the JSON output of "table info".
func (s verdictSite) versionOf(table string) uint64 {
	var info struct{ Version uint64 }
	s.Document(&info, "table", "info", table)
	return info.Version
}

// runBothWays runs the dry run, which must change nothing, and then the command. Each message of the command must be in the dry run.
func (s verdictSite) runBothWays(command string, args []string) (dryRun, actual clitest.Result) {
	s.t.Helper()
	tablesBefore := s.Everything()
	dryRun = s.runInPipe(withDryRun(args))
	if s.Everything() != tablesBefore {
		s.t.Errorf("the dry run of %q has changed a table", args)
	}
	actual = s.runInPipe(args)
	for _, message := range messagesOf(command, actual.Err) {
		if !strings.Contains(dryRun.Err, message) {
			s.t.Errorf("%q says\n%s\nbut its dry run only\n%s", args, message, dryRun.Err)
		}
	}
	return dryRun, actual
}

// runInPipe runs a command without a terminal. It avoids s.Run, which fails the test if a command prints a warning before its error.
func (s verdictSite) runInPipe(args []string) clitest.Result {
	var stdout, stderr opstest.Log
	code := cli.Run(s.t.Context(), args, cli.Config{
		Stdin:   strings.NewReader(""),
		Stdout:  &stdout,
		Stderr:  &stderr,
		Environ: kit.Environ("POSTRAFT_RUN_DIR=" + s.RunDir),
	})
	return clitest.Result{Code: code, Out: stdout.String(), Err: stderr.String()}
}

func withDryRun(args []string) []string {
	return append(slices.Clone(args), "--dry-run")
}

// messagesOf returns the text of each warning and error that a command has printed. For the command "put", both of these lines yield TEXT:
//
//	postraft: warning: TEXT; to revert this change: postraft undo --index 7
//	postraft: put aliases: TEXT
//
// The undo hint is removed because a dry run has nothing to undo.
func messagesOf(command, stderr string) []string {
	const undoHint = `(?:; to revert this change: .*)?`
	prefix := `postraft: (?:warning: |` + command + `(?: \S+)?: )?`
	message := regexp.MustCompile(`(?m)^` + prefix + `(.*?)` + undoHint + `$`)
	var messages []string
	for _, match := range message.FindAllStringSubmatch(stderr, -1) {
		messages = append(messages, match[1])
	}
	return messages
}

// compareHarmless checks that a change and its dry run both succeed without a warning.
func (s verdictSite) compareHarmless(command string, change verdictChange) {
	args := s.prepare(command, change)
	dryRun, actual := s.runBothWays(command, args)
	if dryRun.Code != cli.ExitOK || actual.Code != cli.ExitOK || strings.Contains(dryRun.Err+actual.Err, "warning") {
		s.t.Errorf("%q: got %+v and %+v, want success without a warning", args, dryRun, actual)
	}
}

// compareHarmful checks that a change and its dry run both succeed with the expected warning.
func (s verdictSite) compareHarmful(command string, change verdictChange) {
	args := s.prepare(command, change)
	dryRun, actual := s.runBothWays(command, args)
	if actual.Code != cli.ExitOK || !strings.Contains(actual.Err, change.wantMessage) {
		s.t.Errorf("%q: got %+v, want success with the warning %q", args, actual, change.wantMessage)
	}
	if dryRun.Code != cli.ExitOK || strings.Contains(dryRun.Err, "would be refused") {
		s.t.Errorf("%q succeeds, but its dry run gives %+v", args, dryRun)
	}
}

// compareRefused checks that a change fails with the expected refusal, and that its dry run predicts the refusal.
func (s verdictSite) compareRefused(command string, change verdictChange) {
	args := s.prepare(command, change)
	dryRun, actual := s.runBothWays(command, args)
	if actual.Code == cli.ExitOK || !strings.Contains(actual.Err, change.wantMessage) {
		s.t.Fatalf("%q: got %+v, want the refusal %q", args, actual, change.wantMessage)
	}
	refusesEquallyOften := strings.Count(dryRun.Err, change.wantMessage) == strings.Count(actual.Err, change.wantMessage)
	if dryRun.Code != change.wantDryRunExit || !refusesEquallyOften {
		s.t.Errorf("%q: the dry run gives %+v, want the exit code %d, and the refusal once", args, dryRun, change.wantDryRunExit)
	}
	s.compareRefusalOnTerminal(args)
}

// compareRefusalOnTerminal repeats the comparison on a terminal, where refusals are worded differently than in a pipe.
func (s verdictSite) compareRefusalOnTerminal(args []string) {
	// Only the real command opens with words such as "the change was not saved, because". The reason that follows must be the same.
	opening := regexp.MustCompile(`^.*(the change was not saved(, because|:)|error:) `)
	refusal := opening.ReplaceAllString(s.screenOf(args), "")
	if preview := s.screenOf(withDryRun(args)); refusal == "" || !strings.Contains(preview, refusal) {
		s.t.Errorf("on a terminal, %q says\n%s\nbut its dry run only\n%s", args, refusal, preview)
	}
}

// screenOf runs a command on a terminal, and answers "yes" to any prompt. It returns what follows the last progress bar, as one line in
// lower case.
func (s verdictSite) screenOf(args []string) string {
	screen := s.RunOnTerminal("yes", args...).Out
	screen = screen[strings.LastIndex(screen, "\r")+1:]
	return strings.ToLower(strings.Join(strings.Fields(screen), " "))
}
