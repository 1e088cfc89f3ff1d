package main

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/russross/blackfriday/v2"
	"github.com/spf13/cobra"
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

// parseDocuments returns the README, the changelog and the pages of the manual, by their paths in the module.
func parseDocuments(t *testing.T) map[string]*blackfriday.Node {
	t.Helper()
	documents := map[string]*blackfriday.Node{
		"README.md":    parseMarkdown(readFile(t, "README.md")),
		"CHANGELOG.md": parseMarkdown(readFile(t, "CHANGELOG.md")),
	}
	for name, text := range mustReadPages(t) {
		documents[path.Join(docsDir, name)] = parseMarkdown(text)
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
		if needsEntry && (cmd.Short == "" || !strings.Contains(page, "\n### "+commandName(cmd)+"\n")) {
			t.Errorf("commands.md does not describe %q", commandName(cmd))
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
	page := mustReadPages(t)["upgrading.md"]
	for name, flag := range settingFlags() {
		if flag.Hidden && !strings.Contains(page, "`"+name) {
			t.Errorf("upgrading.md does not describe %s", name)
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
	pages := mustReadPages(t)
	index := localLinks(docsDir+"/README.md", parseMarkdown(pages["README.md"]))
	for name, text := range pages {
		if name != "README.md" && !slices.Contains(index, link{path: path.Join(docsDir, name)}) {
			t.Errorf("the index %s/README.md does not list %s", docsDir, name)
		}
		if _, ok := manPageOf(name); !ok && !slices.Contains(notInManPages, name) {
			t.Errorf("%s is in no man page; add it to manPages", name)
		}
		for i, heading := range nodesOfType(parseMarkdown(text), blackfriday.Heading) {
			if isTitle := heading.Level == 1; isTitle != (i == 0) {
				t.Errorf("%s: only the first heading must be a title, but %q has level %d", name, plainText(heading), heading.Level)
			}
		}
	}
}

// TestPages_CodeBlocks ensures that the parser recognizes every code block, so that no example escapes the other tests.
func TestPages_CodeBlocks(t *testing.T) {
	fence := regexp.MustCompile("(?m)^ *```")
	for name, document := range parseDocuments(t) {
		want := len(fence.FindAllString(readFile(t, name), -1)) / 2
		if got := len(nodesOfType(document, blackfriday.CodeBlock)); got != want {
			t.Errorf("%s: found %d code blocks, want %d; check the indentation in its lists", name, got, want)
		}
	}
}

// TestAPI_Endpoints ensures that api.md lists every path of openapi.json, which other tests compare with the server.
func TestAPI_Endpoints(t *testing.T) {
	var description struct{ Paths map[string]json.RawMessage }
	err := json.Unmarshal([]byte(readFile(t, "ops/internal/server/apiv1/openapi.json")), &description)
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

// TestReadme_IsShort ensures that the README remains an introduction.
func TestReadme_IsShort(t *testing.T) {
	const maxWords = 900
	if words := len(strings.Fields(readFile(t, "README.md"))); words > maxWords {
		t.Errorf("README.md has %d words, want at most %d; move details to %s", words, maxWords, docsDir)
	}
}

var (
	// citation matches a reference to one of our man pages, with the section if it names one.
	citation = regexp.MustCompile(`(?:\b((?:[A-Z]{2,} )*[A-Z]{2,}) in )?\b(postraft[-.a-z]*\(\d\))`)

	// lineBreak matches what may divide a citation: the joint of two Go strings, or the start of a comment's next line.
	lineBreak = regexp.MustCompile(`" ?\+\s*"|\n\s*(?://|#) ?`)

	section = regexp.MustCompile(`(?m)^\.SH "?([^"\n]*)`)
)

// TestCitations_Exist ensures that messages, comments and packaged files cite only man pages and sections that exist.
func TestCitations_Exist(t *testing.T) {
	sections := map[string][]string{}
	for _, man := range manPages {
		for _, match := range section.FindAllStringSubmatch(readFile(t, man.path()), -1) {
			sections[man.String()] = append(sections[man.String()], match[1])
		}
	}

	citedSections := 0
	for _, path := range filesWithCitations(t) {
		text := lineBreak.ReplaceAllStringFunc(readFile(t, path), joinLines)
		for _, match := range citation.FindAllStringSubmatch(text, -1) {
			name, man := match[1], match[2]
			switch {
			case sections[man] == nil:
				t.Errorf("%s cites %s, but the man pages are %v", path, man, slices.Sorted(maps.Keys(sections)))
			case name != "" && !slices.Contains(sections[man], name):
				t.Errorf("%s cites %s in %s, whose sections are %q", path, name, man, sections[man])
			case name != "":
				citedSections++
			}
		}
	}
	if citedSections == 0 {
		t.Error("found no citation of a section; has their form changed?")
	}
}

// joinLines returns the text that a match of lineBreak stands for.
func joinLines(lineBreak string) string {
	if strings.HasPrefix(lineBreak, "\n") {
		return " "
	}
	return ""
}

// filesWithCitations returns the files that may cite a man page, without the man pages themselves and test data.
func filesWithCitations(t *testing.T) []string {
	t.Helper()
	mention := regexp.MustCompile(`postraft[-.a-z]*\(\d\)`)
	paths := []string{"README.md"}
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == manDir || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() && mention.MatchString(readFile(t, path)) {
			paths = append(paths, path)
		}
		return nil
	}
	for _, dir := range []string{"cluster", "cmd", "dict", "fsm", "ops", "proxy"} {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return paths
}
