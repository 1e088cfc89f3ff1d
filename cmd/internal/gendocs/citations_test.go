package main

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	manPageName = regexp.MustCompile(`postraft[-.a-z]*\(\d\)`)

	// citedSection matches the end of the text before the name of a man page, if that names a section.
	citedSection = regexp.MustCompile(`\b((?:[A-Z][A-Z0-9]* )*[A-Z][A-Z0-9]+) in $`)

	// citedHeading matches it if it names any heading, as in `"Reset a node" in ` or `see Pattern tables under MANAGING TABLES in `.
	citedHeading = regexp.MustCompile(`"([A-Z][^"\\]*)\\?" in $|see ([A-Z][a-z ]*) under [A-Z ]+ in $`)

	// A citation may span two Go strings, or two lines of a comment.
	stringJoint = regexp.MustCompile(`" ?\+\s*"`)
	lineBreak   = regexp.MustCompile(`\n\s*(//|#)? ?`)
)

// A citation refers to a man page, and possibly to one of its sections or subsections.
type citation struct {
	path    string // of the file that has the citation
	manPage string
	section string
	heading string // of a subsection
}

// TestCitations_Exist ensures that messages, comments and packaged files cite only man pages and headings that exist.
func TestCitations_Exist(t *testing.T) {
	sections := map[string][]string{}
	subsections := map[string][]string{}
	for _, man := range manPages {
		for line := range strings.Lines(readFile(t, man.path())) {
			if title, ok := strings.CutPrefix(line, ".SH "); ok {
				sections[man.String()] = append(sections[man.String()], strings.Trim(title, "\"\n"))
			}
			if title, ok := strings.CutPrefix(line, ".SS "); ok {
				subsections[man.String()] = append(subsections[man.String()], strings.Trim(title, "\"\n"))
			}
		}
	}

	citations := findCitations(t)
	for _, c := range citations {
		existing := sections[c.manPage]
		if existing == nil {
			t.Errorf("%s cites %s, which does not exist", c.path, c.manPage)
		} else if c.section != "" && !slices.Contains(existing, c.section) {
			t.Errorf("%s cites %s in %s, whose sections are %q", c.path, c.section, c.manPage, existing)
		} else if c.heading != "" && !slices.Contains(subsections[c.manPage], c.heading) {
			t.Errorf("%s cites %q in %s, which has no such heading", c.path, c.heading, c.manPage)
		}
	}
	if !slices.ContainsFunc(citations, func(c citation) bool { return c.section != "" }) {
		t.Error("found no citation of a section; has their form changed?")
	}
	if !slices.ContainsFunc(citations, func(c citation) bool { return c.heading != "" }) {
		t.Error("found no citation of a subsection; has their form changed?")
	}
}

// findCitations searches the source directories, except for the man pages themselves and test data.
func findCitations(t *testing.T) []citation {
	t.Helper()
	var citations []citation
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == manDir || entry.Name() == "testdata" {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() {
			citations = append(citations, citationsIn(path, readFile(t, path))...)
		}
		return nil
	}
	for _, dir := range []string{"cluster", "cmd", "dict", "fsm", "ops", "proxy"} {
		if err := fs.WalkDir(module, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return citations
}

func citationsIn(path, text string) []citation {
	const maxSectionBytes = 100
	var citations []citation
	for _, match := range manPageName.FindAllStringIndex(text, -1) {
		start, end := match[0], match[1]
		before := text[max(0, start-maxSectionBytes):start]
		before = stringJoint.ReplaceAllString(before, "")
		before = lineBreak.ReplaceAllString(before, " ")

		c := citation{path: path, manPage: text[start:end]}
		if section := citedSection.FindStringSubmatch(before); section != nil {
			c.section = section[1]
		}
		if heading := citedHeading.FindStringSubmatch(before); heading != nil {
			c.heading = heading[1] + heading[2] // Only one of the two forms has matched.
		}
		citations = append(citations, c)
	}
	return citations
}
