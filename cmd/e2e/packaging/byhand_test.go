package packaging

// This file translates "Setting up by hand" into shell functions, one for each subsection. TestReadme_Deploy runs them on three
// relays, and testdata/deploy checks the replies of Postfix in between. The words in bold before a block, such as "**On mx2 and mx3**",
// decide where it runs.

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

const byHand = "ops/docs/postfix.md"

// byHandSections has the name of the function for each section with commands.
var byHandSections = map[string]string{
	"Start the agents":     "by_hand_start",
	"Join the cluster":     "by_hand_join",
	"Complete the cluster": "by_hand_complete",
	"Replace proxymap(8)":  "by_hand_master_cf",
	"Share the aliases":    "by_hand_aliases",
	"Leave the cluster":    "by_hand_leave",
	"Remove the front end": "by_hand_remove",
}

var (
	headingLine = regexp.MustCompile(`(?m)^#+ (.*)$`)
	placeInBold = regexp.MustCompile(`\*\*[Oo]n (each relay|mx\d(?: and mx\d)?)\*\*`)
)

// A pageBlock is a block of commands.
type pageBlock struct {
	heading  string
	relays   []string // on which the reader runs it, in this order
	language string   // "sh" for commands to paste, or "console" for commands with their output
	text     string
}

// readByHand returns the blocks of the section, in their order.
func readByHand(t *testing.T) []pageBlock {
	t.Helper()
	page := string(clitest.ReadFile(t, filepath.Join(moduleRoot, byHand)))
	_, steps, _ := strings.Cut(page, "\n## Setting up by hand\n")
	steps, _, _ = strings.Cut(steps, "\n## ")

	// The fences divide the text into prose and blocks, which alternate.
	parts := strings.Split(steps, "```")
	var blocks []pageBlock
	heading := ""
	for i := 1; i < len(parts); i += 2 {
		prose := parts[i-1]
		for _, match := range headingLine.FindAllStringSubmatch(prose, -1) {
			heading = match[1]
		}
		language, text, _ := strings.Cut(parts[i], "\n")
		places := placeInBold.FindAllStringSubmatch(prose, -1)
		if len(places) != 1 {
			t.Fatalf("%s must say once where to run this block:\n%s", byHand, text)
		}
		blocks = append(blocks, pageBlock{heading: heading, relays: relaysIn(places[0][1]), language: language, text: text})
	}
	return blocks
}

// relaysIn returns the relays that words such as "mx2 and mx3" stand for.
func relaysIn(place string) []string {
	if place == "each relay" {
		return []string{"mx1", "mx2", "mx3"}
	}
	return strings.Split(place, " and ")
}

// byHandFunctions returns the definitions of the shell functions.
func byHandFunctions(t *testing.T) string {
	t.Helper()
	bodies := map[string]string{}
	for _, block := range readByHand(t) {
		if byHandSections[block.heading] == "" {
			t.Fatalf("%s: no test runs the commands under %q; see byHandSections", byHand, block.heading)
		}
		bodies[block.heading] += block.script(t)
	}

	var functions strings.Builder
	for heading, name := range byHandSections {
		if bodies[heading] == "" {
			t.Fatalf("%s has no commands under %q; if they have moved, update byHandSections", byHand, heading)
		}
		fmt.Fprintf(&functions, "%s() {\n%s}\n", name, bodies[heading])
	}
	return functions.String()
}

// script returns the lines that run the block, with the functions of testdata/deploy.
func (b pageBlock) script(t *testing.T) string {
	t.Helper()
	quoted := "'" + strings.ReplaceAll(b.text, "'", `'\''`) + "'"
	switch {
	case b.language == "console" && slices.Equal(b.relays, []string{"mx1"}):
		return "replay " + quoted + "\n"
	case b.language == "sh":
		var lines strings.Builder
		for _, relay := range b.relays {
			fmt.Fprintf(&lines, "paste_on %s %s\n", relay, quoted)
		}
		return lines.String()
	default:
		t.Fatalf("%s: no test can run this %q block on %v:\n%s", byHand, b.language, b.relays, b.text)
		return ""
	}
}

// TestByHand_AllCommandsTested ensures that TestReadme_Deploy, which is a long test, runs every block of the section.
func TestByHand_AllCommandsTested(t *testing.T) {
	functions := byHandFunctions(t)
	deploy := string(clitest.ReadFile(t, "testdata/deploy"))
	for _, name := range byHandSections {
		clitest.Has(t, functions, name+"() {\n")
		clitest.Has(t, deploy, "\t"+name+"\n")
	}
}
