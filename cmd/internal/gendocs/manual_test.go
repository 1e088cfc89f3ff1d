package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/russross/blackfriday/v2"
	"github.com/spf13/cobra"

	"postraft/cmd/internal/cli/cmderr"
)

var module = os.DirFS("../../..")

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := fs.ReadFile(module, path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func mustReadPages(t *testing.T) map[string]string {
	t.Helper()
	pages, err := readPages(module)
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

// parsedDocuments does the work of parseDocuments once for all tests.
var parsedDocuments = sync.OnceValues(func() (map[string]*blackfriday.Node, error) {
	paths, err := fs.Glob(module, docsDir+"/*.md")
	if err != nil {
		return nil, err
	}
	documents := map[string]*blackfriday.Node{}
	for _, path := range append(paths, "README.md", "CHANGELOG.md") {
		text, err := fs.ReadFile(module, path)
		if err != nil {
			return nil, err
		}
		documents[path] = parseMarkdown(string(text))
	}
	return documents, nil
})

// parseDocuments returns the README, the changelog and the pages of the manual, by their paths in the module.
func parseDocuments(t *testing.T) map[string]*blackfriday.Node {
	t.Helper()
	documents, err := parsedDocuments()
	if err != nil {
		t.Fatal(err)
	}
	return documents
}

// TestGenerated_IsCurrent ensures that "make docs" would change nothing, and that every man page is generated.
func TestGenerated_IsCurrent(t *testing.T) {
	files, err := generate(mustReadPages(t))
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		if readFile(t, path) != want {
			t.Errorf(`%s is stale; edit its source instead of it, and run "make docs"`, path)
		}
	}
	existing, err := fs.Glob(module, manDir+"/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range existing {
		if files[path] == "" {
			t.Errorf("%s is not generated from the manual", path)
		}
	}
}

// TestCommands_AreDescribed ensures that every command has an entry in the reference, and that every flag has a description.
func TestCommands_AreDescribed(t *testing.T) {
	page := mustReadPages(t)["commands.md"]
	visitCommands(newRootCommand(), func(cmd *cobra.Command) {
		needsEntry := !cmd.HasSubCommands() && cmd.Parent().Name() != "completion"
		if needsEntry && (cmd.Short == "" || !strings.Contains(page, "\n### "+cmderr.CommandName(cmd)+"\n")) {
			t.Errorf("commands.md does not describe %q", cmderr.CommandName(cmd))
		}
		for _, flag := range visibleFlags(cmd) {
			if flag.Usage == "" {
				t.Errorf("%s --%s has no description", cmd.CommandPath(), flag.Name)
			}
		}
	})
}

func visitCommands(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		visitCommands(sub, visit)
	}
}

// TestSettings_MatchHeadings ensures that generation fails for a setting without a heading, and a heading without a setting.
func TestSettings_MatchHeadings(t *testing.T) {
	page := mustReadPages(t)["settings.md"]
	for name, broken := range map[string]string{
		"data_dir":  strings.Replace(page, "### data_dir\n", "", 1),
		"data_path": page + "\n### data_path\n",
	} {
		_, err := updateSettings(broken)
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("got the error %v, want one that names %s", err, name)
		}
	}
}

// TestSettings_Obsolete ensures that the page on upgrading describes the hidden settings, which the reference omits.
func TestSettings_Obsolete(t *testing.T) {
	page := mustReadPages(t)["nodes.md"]
	for name, flag := range settingFlags() {
		if flag.Hidden && !strings.Contains(page, "`"+name) {
			t.Errorf("nodes.md does not describe %s", name)
		}
	}
}

var notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)

// anchors returns the fragments under which GitHub links to the headings of a document.
func anchors(document *blackfriday.Node) []string {
	var list []string
	seen := map[string]int{}
	for _, heading := range nodesOfType(document, blackfriday.Heading) {
		anchor := notInAnchor.ReplaceAllString(strings.ToLower(plainText(heading)), "")
		anchor = strings.ReplaceAll(anchor, " ", "-")
		seen[anchor]++
		if seen[anchor] > 1 {
			anchor += "-" + strconv.Itoa(seen[anchor]-1)
		}
		list = append(list, anchor)
	}
	return list
}

// A link leads to a file of the module.
type link struct {
	path   string
	anchor string
}

// localLinks returns the links and images of the document at the path from, without those to other sites.
func localLinks(from string, document *blackfriday.Node) []link {
	var links []link
	for _, node := range slices.Concat(nodesOfType(document, blackfriday.Link), nodesOfType(document, blackfriday.Image)) {
		if strings.Contains(string(node.Destination), "://") {
			continue
		}
		file, anchor, _ := strings.Cut(string(node.Destination), "#")
		target := from
		if file != "" {
			target = path.Join(path.Dir(from), file)
		}
		links = append(links, link{path: target, anchor: anchor})
	}
	return links
}

// TestLinks_Resolve ensures that each link leads to an existing file and heading, and that each image is used.
func TestLinks_Resolve(t *testing.T) {
	documents := parseDocuments(t)
	linked := map[string]bool{}
	for from, document := range documents {
		for _, link := range localLinks(from, document) {
			linked[link.path] = true
			if _, err := fs.Stat(module, link.path); err != nil {
				t.Errorf("%s has a broken link: %v", from, err)
				continue
			}
			target := documents[link.path]
			if link.anchor != "" && (target == nil || !slices.Contains(anchors(target), link.anchor)) {
				t.Errorf("%s links to %s#%s, but there is no such heading", from, link.path, link.anchor)
			}
		}
	}
	images, err := fs.Glob(module, docsDir+"/images/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, image := range images {
		if !linked[image] {
			t.Errorf("no page shows %s", image)
		}
	}
}

// TestPages_AreListed ensures that each page has one title and is listed in the index. Each page for operators must also be
// part of a man page.
func TestPages_AreListed(t *testing.T) {
	notInManPages := []string{"README.md", "architecture.md", "contributing.md"}
	documents := parseDocuments(t)
	index := localLinks(docsDir+"/README.md", documents[docsDir+"/README.md"])
	for name := range mustReadPages(t) {
		if name != "README.md" && !slices.Contains(index, link{path: path.Join(docsDir, name)}) {
			t.Errorf("the index %s/README.md does not list %s", docsDir, name)
		}
		if _, ok := manPageOf(name); !ok && !slices.Contains(notInManPages, name) {
			t.Errorf("%s is in no man page; add it to manPages", name)
		}
		for i, heading := range nodesOfType(documents[path.Join(docsDir, name)], blackfriday.Heading) {
			if isTitle := heading.Level == 1; isTitle != (i == 0) {
				t.Errorf("%s: only the first heading must be a title, but %q has level %d", name, plainText(heading), heading.Level)
			}
		}
	}
}

// TestPages_CodeBlocks ensures that the parser recognizes every code block, so that no example escapes the other tests.
func TestPages_CodeBlocks(t *testing.T) {
	for name, document := range parseDocuments(t) {
		want := strings.Count(readFile(t, name), "```") / 2
		if got := len(nodesOfType(document, blackfriday.CodeBlock)); got != want {
			t.Errorf("%s: found %d code blocks, want %d; check the indentation in its lists", name, got, want)
		}
	}
}

// TestAPI_Endpoints ensures that api.md lists every path of openapi.json, which other tests compare with the server.
func TestAPI_Endpoints(t *testing.T) {
	var description struct{ Paths map[string]json.RawMessage }
	err := json.Unmarshal([]byte(readFile(t, "ops/server/apiv1/openapi.json")), &description)
	if err != nil || len(description.Paths) == 0 {
		t.Fatalf("found %d paths in openapi.json, with the error %v", len(description.Paths), err)
	}
	page := mustReadPages(t)["api.md"]
	parameter := regexp.MustCompile(`\{\w+\}`)
	for path := range description.Paths {
		listed := regexp.MustCompile(parameter.ReplaceAllString(path, "[A-Z]+") + "`")
		if !listed.MatchString(page) {
			t.Errorf("api.md does not list %s", path)
		}
	}
}

// TestMonitoring_ListsAlerts ensures that monitoring.md has a row for each alert rule, and none for an alert that does not exist.
func TestMonitoring_ListsAlerts(t *testing.T) {
	defined := sortedCaptures(`- alert: (\w+)`, readFile(t, "ops/dist/prometheus/postraft.rules.yml"))
	listed := sortedCaptures("(?m)^\\| `(Postraft\\w+)` \\| [^|]", mustReadPages(t)["monitoring.md"])
	if len(defined) == 0 || !slices.Equal(listed, defined) {
		t.Errorf("monitoring.md lists the alerts\n%v\nbut the rules define\n%v", listed, defined)
	}
}

// sortedCaptures returns the first group of each match of a regular expression.
func sortedCaptures(expression, text string) []string {
	var captures []string
	for _, match := range regexp.MustCompile(expression).FindAllStringSubmatch(text, -1) {
		captures = append(captures, match[1])
	}
	slices.Sort(captures)
	return captures
}

// TestSourcePaths_Exist ensures that the pages for developers name only files and packages that exist.
func TestSourcePaths_Exist(t *testing.T) {
	sourcePath := regexp.MustCompile(`^(cluster|cmd|dict|fsm|ops|proxy)/[\w./]+$`)
	for name, document := range parseDocuments(t) {
		for _, code := range nodesOfType(document, blackfriday.Code) {
			if !sourcePath.Match(code.Literal) {
				continue
			}
			if _, err := fs.Stat(module, string(code.Literal)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

// TestInvariants_NameTheirTests ensures that each test which the architecture page names for a guarantee exists, and is not a long one.
func TestInvariants_NameTheirTests(t *testing.T) {
	reference := regexp.MustCompile("`(Test\\w+)` in `([\\w/]+)`")
	references := reference.FindAllStringSubmatch(readFile(t, docsDir+"/architecture.md"), -1)
	if len(references) == 0 {
		t.Fatal("the page names no test; has the form changed?")
	}
	for _, match := range references {
		name, dir := match[1], match[2]
		body, exists := findTest(t, dir, name)
		if !exists {
			t.Errorf("architecture.md names %s, which %s does not have", name, dir)
		} else if strings.Contains(body, "testkit.Long(") {
			t.Errorf(`architecture.md names %s, which "make test" does not run`, name)
		}
	}
}

// findTest returns the source of a test function in a directory.
func findTest(t *testing.T, dir, name string) (body string, exists bool) {
	t.Helper()
	files, err := fs.Glob(module, dir+"/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if _, rest, found := strings.Cut(readFile(t, file), "\nfunc "+name+"("); found {
			body, _, _ = strings.Cut(rest, "\n}\n")
			return body, true
		}
	}
	return "", false
}
