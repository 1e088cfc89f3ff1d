package packaging

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
)

// The tests in this file take the shell commands from the README and the pages on installation, and run them as they are printed.

// A section is the text below one heading of a page.
type section struct{ page, heading string }

const (
	readme       = "README.md"
	installation = "ops/docs/installation.md"
	databases    = "ops/docs/databases.md"
	backup       = "ops/docs/backup.md"
	monitoring   = "ops/docs/monitoring.md"
)

// makeInSentence matches a command of the README that is not in a block.
var makeInSentence = regexp.MustCompile("`(make [^`]+)`")

// readCommands returns the commands in the shell blocks of these pages, without their comments. Of the pages on backups and
// databases, it returns only the sections that continue the installation.
func readCommands(t *testing.T) map[section][]string {
	commands := map[section][]string{}
	for _, page := range []string{readme, installation, monitoring, backup, databases} {
		current := section{page: page}
		fence := "" // the line that has opened the current block
		for line := range strings.Lines(string(clitest.ReadFile(t, filepath.Join(moduleRoot, page)))) {
			line = strings.TrimSpace(line)
			switch {
			case fence == "" && strings.HasPrefix(line, "```"):
				fence = line
			case line == "```":
				fence = ""
			case fence == "" && strings.HasPrefix(line, "#"):
				current.heading = strings.TrimLeft(line, "# ")
			case (page == backup || page == databases) && relaySections[current] == "":
				continue
			case page == readme && fence == "":
				for _, match := range makeInSentence.FindAllStringSubmatch(line, -1) {
					commands[current] = append(commands[current], match[1])
				}
			case fence == "```sh" && line != "", fence == "```console" && strings.HasPrefix(line, "$ "):
				command, _, _ := strings.Cut(strings.TrimPrefix(line, "$ "), " # ")
				command = strings.TrimSuffix(strings.TrimSpace(command), " &&") // The tests stop at a failure too.
				commands[current] = append(commands[current], command)
			}
		}
	}
	return commands
}

// A place says where a command is tested.
type place string

const (
	linter      place = "make test-all: TestReadme_FirstMinutes, as the linter"
	demo        place = "make test-all: TestReadme_FirstMinutes, as the demo"
	packaging   place = "make test-all: TestReadme_Deploy, in the source tree"
	relay       place = "make test-all: TestReadme_Deploy, on a relay"
	noSystemd   place = "make test-all: TestReadme_Deploy, on a relay without systemd"
	twoRelays   place = "make test-all: TestReadme_Deploy, on two relays"
	threeRelays place = "make site"
	asPlugin    place = "make test: TestManual_NagiosPlugin"
	thisRun     place = "this run"
	untested    place = ""
)

// relaySections are the sections whose commands testdata/deploy runs, by the name under which it finds them.
var relaySections = map[section]string{
	{page: installation, heading: "Install the package"}:     "install_package",
	{page: installation, heading: "Set up the nodes"}:        "set_up",
	{page: installation, heading: "Migrate the relays"}:      "migrate",
	{page: installation, heading: "Check the result"}:        "check_result",
	{page: databases, heading: "Test an outage"}:             "outage",
	{page: backup, heading: "Practise a restore"}:            "restore",
	{page: monitoring, heading: "Set up Prometheus"}:         "monitoring",
	{page: backup, heading: "Rebuild from a backup"}:         "discard_data",
	{page: backup, heading: "If you have the configuration"}: "rebuild",
	{page: installation, heading: "Install the programs"}:    "install_programs",
	{page: installation, heading: "Start the agent"}:         "start_agent",
}

// transcript is the section of the README that forms one session on two relays.
var transcript = section{page: readme, heading: "Use it"}

// connectPostfix is the session on a relay without systemd.
var connectPostfix = section{page: installation, heading: "Connect Postfix"}

// readSession returns the console blocks below a heading as one text: commands, each with its prompt and its output.
func readSession(t *testing.T, where section) string {
	page := string(clitest.ReadFile(t, filepath.Join(moduleRoot, where.page)))
	_, text, _ := strings.Cut(page, "# "+where.heading+"\n")
	text, _, _ = strings.Cut(text, "\n##") // A comment in a block has only one "#".
	var session strings.Builder
	for _, rest := range strings.Split(text, "```console\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		session.WriteString(block)
	}
	if session.Len() == 0 {
		t.Fatalf("%s has no commands under %q", where.page, where.heading)
	}
	return session.String()
}

// transcriptVariables divides the README's transcript into shell variables, so that testdata/deploy can check the relays in between. Each
// variable begins at the comment of a step.
func transcriptVariables(t *testing.T) string {
	// The caller has already built the package, in the source tree.
	rest := strings.Replace(readSession(t, transcript), "$ make deb\n...\n", "", 1)
	var variables strings.Builder
	for _, part := range []struct{ name, nextStep string }{
		{name: "readme_install", nextStep: "# Form a cluster"},
		{name: "readme_migration", nextStep: "# A moment later"},
		{name: "readme_changes", nextStep: "# Restore the table"},
		{name: "readme_restore", nextStep: "# Return mx2"},
	} {
		end := strings.Index(rest, part.nextStep)
		if end < 0 {
			t.Fatalf("the README's transcript has no step %q", part.nextStep)
		}
		variables.WriteString(shellVariable(part.name, rest[:end]))
		rest = rest[end:]
	}
	return variables.String() + shellVariable("readme_leave", rest)
}

// shellVariable returns the assignment of some lines to a variable.
func shellVariable(name, lines string) string {
	return fmt.Sprintf("%s=$(cat <<'END'\n%sEND\n)\n", name, lines)
}

// relayPrograms are the programs that testdata/deploy can run.
var relayPrograms = []string{"postraft", "postconf", "apt", "install", "ssh", "systemctl", "echo", "mv", "sed", "useradd"}

// placeOf returns where a command of the manual is tested. The cases for single commands precede those for whole sections.
func placeOf(where section, command string) place {
	program, _, _ := strings.Cut(command, " ")
	switch {
	case strings.Contains(command, "check --offline"):
		return linter
	case command == "make run":
		return demo
	case command == "make deb":
		return packaging
	case command == "make" || command == "make test" || command == "make test-all":
		return thisRun
	case where == transcript:
		return twoRelays
	case where == connectPostfix:
		return noSystemd
	case where == nagiosPlugin:
		return asPlugin
	case strings.HasPrefix(command, "postraft invite | ssh ") && strings.HasSuffix(command, " postraft init --join -"):
		return threeRelays
	case relaySections[where] != "" && slices.Contains(relayPrograms, program):
		return relay
	default:
		return untested
	}
}

// commandFor returns the one command that is tested in a place.
func commandFor(t *testing.T, wanted place) string {
	t.Helper()
	var found []string
	for where, commands := range readCommands(t) {
		for _, command := range commands {
			if placeOf(where, command) == wanted {
				found = append(found, command)
			}
		}
	}
	found = slices.Compact(found) // Several pages may show the same command.
	if len(found) != 1 {
		t.Fatalf("the commands for %s are %q, want one", wanted, found)
	}
	return found[0]
}

// TestReadme_AllCommandsTested ensures that nobody adds a command that no test runs. With -v it says where each one runs.
func TestReadme_AllCommandsTested(t *testing.T) {
	sections := readCommands(t)
	for where := range relaySections {
		if len(sections[where]) == 0 {
			t.Errorf("%s has no commands under %q; if they have moved, update relaySections", where.page, where.heading)
		}
	}
	for where, commands := range sections {
		for _, command := range commands {
			if place := placeOf(where, command); place == untested {
				t.Errorf("%s, %q: no test runs %q; see placeOf", where.page, where.heading, command)
			} else {
				t.Logf("%-66s %s", command, place)
			}
		}
	}
}

// TestReadme_FirstMinutes ensures that in a fresh checkout the linter tells a sound configuration from a broken one, and that the
// demo serves its console and prints an alias that reaches it.
func TestReadme_FirstMinutes(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := newCheckout(t)
	c.compileInOriginal()
	lint := commandFor(t, linter)
	c.run(lint, "MAIL_CONFIG="+postfixConfig(t, "reject_unauth_destination"))
	output, err := c.shell(lint, "MAIL_CONFIG="+postfixConfig(t, "reject_unauth_destinaton")).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "reject_unauth_destinaton") {
		t.Errorf("%s misses a typo: %v\n%s", lint, err, output)
	}

	var printed opstest.Log
	cmd := c.shell(commandFor(t, demo))
	cmd.Stdout = &printed
	cmd.Stderr = &printed
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) // Ctrl-C reaches the whole process group.
	testkit.Within(t, testkit.LongPatience, "the demo has started", func() error {
		if !strings.Contains(printed.String(), "Ctrl-C") {
			return errors.New(printed.String())
		}
		return nil
	})
	link := regexp.MustCompile(`http://127\.0\.0\.1:\d+/demo/\w+`).FindString(printed.String())
	clitest.Has(t, browse(t, link), "virtual_alias")

	alias := regexp.MustCompile(`alias prdemo=.*`).FindString(printed.String())
	clitest.Has(t, c.run(alias+"\nprdemo get virtual_alias info@example.com"), "alice@example.com")
}

// postfixConfig returns a configuration directory with one restriction.
func postfixConfig(t *testing.T, restriction string) string {
	dir := t.TempDir()
	mainCF := "compatibility_level = 3.6\nmyhostname = mx.example.com\nalias_maps =\nalias_database =\n" +
		"smtpd_recipient_restrictions = " + restriction + "\n"
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte(mainCF))
	return dir
}

// browse returns the page that a browser with cookies gets.
func browse(t *testing.T, url string) string {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := http.Client{Jar: jar, Timeout: testkit.Patience}
	response, err := browser.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// TestReadme_Deploy ensures that the package from "make deb" serves a real Postfix after the commands of each page.
func TestReadme_Deploy(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	c := newCheckout(t)
	c.run(commandFor(t, packaging))

	// Each section becomes a shell variable with one command on each line.
	var script bytes.Buffer
	for where, commands := range readCommands(t) {
		commands = slices.DeleteFunc(commands, func(command string) bool { return placeOf(where, command) != relay })
		if len(commands) > 0 {
			script.WriteString(shellVariable(relaySections[where], strings.Join(commands, "\n")+"\n"))
		}
	}
	script.WriteString(transcriptVariables(t))
	script.WriteString(shellVariable("connect_postfix", readSession(t, connectPostfix)))
	script.WriteString(byHandFunctions(t))
	script.Write(clitest.ReadFile(t, "testdata/deploy"))
	clitest.WriteFile(t, filepath.Join(c.dir, "steps"), script.Bytes())

	// These steps make no upgrade, so one package serves as both the old and the new one.
	const oldAndNewPackage = "bin/packages/*.deb bin/packages/*.deb"
	for _, way := range []string{"readme", "by-hand", "without-systemd", "without-package", "installation"} {
		c.install(oldAndNewPackage, "STEPS=steps", "WAY="+way)
	}
}
