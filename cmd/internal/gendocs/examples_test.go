package main

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/russross/blackfriday/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	agentconfig "postraft/ops/agent/config"
)

// TestExamples_Commands ensures that each shell example is valid shell, and that postraft accepts the command lines in it.
// That includes the examples of the help, which commands.md contains.
func TestExamples_Commands(t *testing.T) {
	total := 0
	for name, document := range parseDocuments(t) {
		for _, block := range nodesOfType(document, blackfriday.CodeBlock) {
			checked, err := checkScript(scriptOf(block))
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			total += checked
		}
	}
	if total < 100 {
		t.Errorf("only %d examples were found; has their markup changed?", total)
	}
}

// TestCheckScript_FindsMistakes ensures that the check of the examples can fail.
func TestCheckScript_FindsMistakes(t *testing.T) {
	for _, script := range []string{
		`postraft get 'virtual`,
		`postraft tabel list`,
		`postraft table lst`,
		`postraft get virtual`,
		`sudo -u postraft postraft agent --no-such-flag`,
		`x=$(ssh mx2 sudo postraft table set t --max-entries many)`,
		`true | runuser -u postraft -- postraft status extra`,
	} {
		if _, err := checkScript(script); err == nil {
			t.Errorf("%s was accepted", script)
		}
	}
}

// scriptOf returns the shell commands in a code block. In a console block, those are the lines after a prompt.
func scriptOf(block *blackfriday.Node) string {
	switch string(block.Info) {
	case "sh":
		return string(block.Literal)
	case "console":
		var script strings.Builder
		continued := false
		for line := range strings.Lines(string(block.Literal)) {
			command, hasPrompt := strings.CutPrefix(line, "$ ")
			if hasPrompt || continued {
				script.WriteString(command)
				continued = strings.HasSuffix(line, "\\\n") || isIncomplete(script.String())
			}
		}
		return script.String()
	default:
		return ""
	}
}

func isIncomplete(script string) bool {
	_, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	return syntax.IsIncomplete(err)
}

// checkScript parses a shell script without running it, and returns how many postraft commands it has checked.
func checkScript(script string) (checked int, err error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return 0, fmt.Errorf("invalid shell: %w, in:\n%s", err, script)
	}
	var errs []error
	for _, call := range callsIn(file) {
		words := withoutWrappers(expandWords(call.Args))
		if len(words) == 0 || path.Base(words[0]) != "postraft" {
			continue
		}
		checked++
		if err := checkCommandLine(words[1:]); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", strings.Join(words, " "), err))
		}
	}
	return checked, errors.Join(errs...)
}

func callsIn(file *syntax.File) []*syntax.CallExpr {
	var calls []*syntax.CallExpr
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, ok := node.(*syntax.CallExpr); ok {
			calls = append(calls, call)
		}
		return true
	})
	return calls
}

// expandWords removes quotes. Variables and substitutions become "1", which is valid as a name and as a number.
func expandWords(words []*syntax.Word) []string {
	config := &expand.Config{Env: expand.FuncEnviron(func(string) string { return "1" })}
	var texts []string
	for _, word := range words {
		text, err := expand.Literal(config, word)
		if err != nil {
			text = "1"
		}
		texts = append(texts, text)
	}
	return texts
}

// withoutWrappers returns the command that sudo, ssh and the like would run.
func withoutWrappers(words []string) []string {
	for len(words) > 2 {
		switch {
		case words[0] == "sudo" && words[1] == "-u":
			words = words[3:]
		case words[0] == "sudo":
			words = words[1:]
		case words[0] == "ssh":
			words = words[2:]
		case len(words) > 5 && strings.Join(words[:4], " ") == "docker compose exec -T":
			words = words[5:]
		case (words[0] == "runuser" || words[0] == "kubectl") && slices.Contains(words, "--"):
			words = words[slices.Index(words, "--")+1:]
		default:
			return words
		}
	}
	return words
}

// checkCommandLine parses the arguments of postraft as the program does, without running the command.
func checkCommandLine(args []string) error {
	cmd, rest, err := newRootCommand().Find(args)
	if err != nil {
		return err
	}
	err = cmd.ParseFlags(rest)
	if errors.Is(err, pflag.ErrHelp) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(cmd.ValidateArgs(cmd.Flags().Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}

var (
	flagName    = regexp.MustCompile(`\B--[a-z][a-z0-9-]*`)
	commandWord = regexp.MustCompile(`^[a-z][a-z-]*$`)
)

// TestExamples_InlineCode ensures that running text mentions only commands and flags that exist.
func TestExamples_InlineCode(t *testing.T) {
	root := newRootCommand()
	known := map[string]bool{"--help": true}
	visitCommands(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(flag *pflag.Flag) { known["--"+flag.Name] = true })
	})
	for _, flag := range flagsOfOtherPrograms {
		known[flag] = true
	}

	for name, document := range parseDocuments(t) {
		for _, node := range nodesOfType(document, blackfriday.Code) {
			code := string(node.Literal)
			if err := checkMention(root, known, code); err != nil {
				t.Errorf("%s: `%s`: %v", name, code, err)
			}
		}
	}
}

// flagsOfOtherPrograms are mentioned in the manual without their commands: the front end, curl and kubectl.
var flagsOfOtherPrograms = []string{"--passthrough", "--standby", "--cacert", "--delete-emptydir-data"}

// checkMention checks a piece of inline code that starts with a flag or a command. It need not be a complete command line.
func checkMention(root *cobra.Command, knownFlags map[string]bool, code string) error {
	if strings.HasPrefix(code, "--") {
		for _, flag := range flagName.FindAllString(code, -1) {
			if !knownFlags[flag] {
				return fmt.Errorf("no command has the flag %s", flag)
			}
		}
		return nil
	}

	words := withoutWrappers(strings.Fields(code))
	if len(words) < 2 {
		return nil
	}
	namesProgram := words[0] == "postraft"
	if namesProgram {
		words = words[1:]
	}
	cmd, rest, err := root.Find(words)
	if err != nil {
		return err
	}
	if cmd == root && !namesProgram {
		return nil
	}
	if cmd.HasSubCommands() && len(rest) > 0 && commandWord.MatchString(rest[0]) {
		return fmt.Errorf("%s has no command %s", cmd.CommandPath(), rest[0])
	}
	for _, flag := range flagName.FindAllString(code, -1) {
		if flag != "--help" && cmd.Flag(strings.TrimPrefix(flag, "--")) == nil {
			return fmt.Errorf("%s has no flag %s", cmd.CommandPath(), flag)
		}
	}
	return nil
}

// TestExamples_Configuration ensures that the agent accepts each example whose first line is a comment that names postraft.cf.
func TestExamples_Configuration(t *testing.T) {
	file := filepath.Join(t.TempDir(), "postraft.cf")
	checked := 0
	for name, document := range parseDocuments(t) {
		for _, block := range nodesOfType(document, blackfriday.CodeBlock) {
			if !strings.HasPrefix(string(block.Literal), "# /etc/postraft/postraft.cf") {
				continue
			}
			checked++
			if err := os.WriteFile(file, block.Literal, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := agentconfig.New().Load([]string{"POSTRAFT_CONFIG=" + file, "POSTRAFT_NAME=mx1"}); err != nil {
				t.Errorf("%s: %v, in:\n%s", name, err, block.Literal)
			}
		}
	}
	if checked == 0 {
		t.Error("no example was found; has their markup changed?")
	}
}
