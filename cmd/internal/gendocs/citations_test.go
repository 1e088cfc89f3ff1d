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

	// A citation may span two Go strings, or two lines of a comment.
	stringJoint = regexp.MustCompile(`" ?\+\s*"`)
	lineBreak   = regexp.MustCompile(`\n\s*(//|#)? ?`)
)

// A citation refers to a man page, and possibly to one of its sections.
type citation struct {
	path    string // of the file that has the citation
	manPage string
	section string
}

// TestCitations_Exist ensures that messages, comments and packaged files cite only man pages and sections that exist.
func TestCitations_Exist(t *testing.T) {
	sections := map[string][]string{}
	for _, man := range manPages {
		for line := range strings.Lines(readFile(t, man.path())) {
			if title, ok := strings.CutPrefix(line, ".SH "); ok {
				sections[man.String()] = append(sections[man.String()], strings.Trim(title, "\"\n"))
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
		}
	}
	if !slices.ContainsFunc(citations, func(c citation) bool { return c.section != "" }) {
		t.Error("found no citation of a section; has their form changed?")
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
		citations = append(citations, c)
	}
	return citations
}
