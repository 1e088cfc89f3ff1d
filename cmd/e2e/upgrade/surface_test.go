package upgrade

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A surface is what a program can use of a version: commands, flags, exit codes, JSON fields and the API. Each is one line.
type surface map[string]bool

func (s surface) add(format string, args ...any) { s[fmt.Sprintf(format, args...)] = true }

const exceptionsHeader = `# What the files "surface" and "goapi" list, and the manual of that release did not promise, or the changelog ` +
	"has an upgrade step for.\n"

// TestUpgrade_Surface ensures that this version has all that the file "surface" of the last release lists. The file "missing" next to
// it names the exceptions. "make testdata" writes the list.
func TestUpgrade_Surface(t *testing.T) {
	t.Parallel()
	now := surface{}
	now.addCommand(cli.NewRootCommand(cli.Config{}))
	now.addRuns(t)
	now.addSource(t)
	list := filepath.Join(interfacesDir, "surface")
	exceptions := filepath.Join(interfacesDir, "missing")
	if os.Getenv("TESTDATA") != "" {
		clitest.WriteFile(t, list, []byte(strings.Join(slices.Sorted(maps.Keys(now)), "\n")+"\n"))
		clitest.WriteFile(t, exceptions, []byte(exceptionsHeader))
	}
	missing := listedIn(t, exceptions)
	for _, line := range listedIn(t, list) {
		if !now[line] && !slices.Contains(missing, line) {
			t.Errorf("this version lacks: %s", line)
		}
	}
}

// listedIn returns the lines of a file, without comments.
func listedIn(t *testing.T, path string) []string {
	text := clitest.ReadFile(t, path)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

// addCommand adds a command, its flags and its subcommands. The flags of the agent are also its settings.
func (s surface) addCommand(c *cobra.Command) {
	s.add("command %s", c.CommandPath())
	for _, alias := range c.Aliases {
		s.add("command %s %s", c.Parent().CommandPath(), alias)
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		value := ""
		if f.NoOptDefVal == "" {
			value = " VALUE"
		}
		s.add("flag %s --%s%s", c.CommandPath(), f.Name, value)
		if f.Shorthand != "" {
			s.add("flag %s -%s%s", c.CommandPath(), f.Shorthand, value)
		}
	})
	for _, sub := range c.Commands() {
		s.addCommand(sub)
	}
}

// surfaceRuns are the commands whose exit code and JSON are listed, each with its input after "<". The lists name them by their
// text, so add new ones and change none.
var surfaceRuns = []string{
	"version", "table create c --max-entries 9 --expire-after 1h", "table create c", "table set c --write-deadline 2s",
	"table import t - <a 1\nb 2", "table import t - --dry-run <a 2", "table import bad - <a",
	"table import r - --type cidr <192.0.2.0/24 OK", "table diff t - <a 2\nc 3", "table diff r - <192.0.2.0/24 REJECT",
	"put t a 3", "put none a 1", "get t a", "get t none", "get none a", "get r 192.0.2.1", "list t", "delete t b",
	"delete t none", "history t", "history t a", "table list", "table info c", "table info none", "get r 192.0.2.1 --explain",
	"snapshot save DIR/s", "snapshot inspect DIR/s", "snapshot inspect DIR/none", "snapshot restore DIR/s",
	"table rename c d", "table drop r", "table drop none", "get t a --explain",
	"status", "status --all", "status --run-dir DIR/none", "members",
	"remove none", "keyring list", "token create x --table t", "token list", "token revoke x",
}

// addRuns adds the exit codes and the JSON of surfaceRuns, as far as this version takes these command lines.
func (s surface) addRuns(t *testing.T) {
	n := clitest.StartAgent(t)
	s.add("run an unknown flag: exit %d", n.Run("status", "--unknown").Code)
	for _, line := range surfaceRuns {
		name, input, _ := strings.Cut(line, " <")
		r := n.RunIn(input+"\n", strings.Fields("--json "+strings.ReplaceAll(name, "DIR", n.Dir))...)
		if r.Code == cli.ExitUsage {
			t.Logf("%s: %s", name, r.Err)
			continue
		}
		s.add("run %s: exit %d", name, r.Code)
		var document any
		if json.Unmarshal([]byte(r.Out), &document) != nil {
			continue
		}
		if object, isObject := document.(map[string]any); isObject {
			delete(object, "postfix") // This list is empty on a host without Postfix. addSource records the names of its fields.
		}
		s.addJSON("run "+name+": $", document)
	}
}

// addJSON adds the path and the type of each value in v.
func (s surface) addJSON(path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, field := range v {
			s.addJSON(path+"."+name, field)
		}
	case []any:
		for _, element := range v {
			s.addJSON(path+"[]", element)
		}
	case float64:
		s.add("%s number", path)
	case string, bool:
		s.add("%s %T", path, v)
	}
}

// addSource adds what the source declares. This includes the names of those JSON fields that surfaceRuns do not show.
func (s surface) addSource(t *testing.T) {
	declarations := map[string]*regexp.Regexp{
		"exit":      regexp.MustCompile(`\tExit\w+ += (\d+)`),
		"field":     regexp.MustCompile(`(?:json|api):"(\w+)`),
		"path":      regexp.MustCompile(`"([A-Z]+ /v1/[^"]*)":`),
		"parameter": regexp.MustCompile(`(?:r\.Query\(|r\.Flag\(|r\.field\(|Query\(\)\.Get\(|(?:Param|Number|Option)\(r, )"(\w+)"`),
	}
	source := os.DirFS("../../..")
	for _, dir := range []string{"cmd/internal", "ops", "cluster", "fsm", "dict", "proxy"} {
		err := fs.WalkDir(source, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.Contains(path, "test") {
				return err
			}
			text, err := fs.ReadFile(source, path)
			for kind, pattern := range declarations {
				for _, match := range pattern.FindAllSubmatch(text, -1) {
					s.add("%s %s", kind, match[1])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
