package main

// One run leaves a list of tests for a later one. Each line has a package, a test or subtest, and the reason why it is listed:
//
//	postraft/cmd/e2e/agent TestReverseProxy: needs nginx

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// listLine matches the package and the test function at the start of a line. A slash begins the name of a subtest.
var listLine = regexp.MustCompile(`^(\S+) ([^\s/:]+)[/:]`)

func writeList(path string, reasons map[testID]string) error {
	var text strings.Builder
	for _, test := range slices.SortedFunc(maps.Keys(reasons), compareTests) {
		fmt.Fprintf(&text, "%s: %s\n", test, reasons[test])
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		return fmt.Errorf("write the list of tests: %w", err)
	}
	return nil
}

// readList returns the test functions in a list. A subtest stands for its whole function, because it may depend on its siblings.
func readList(path string) ([]testID, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the list of tests: %w", err)
	}
	var tests []testID
	for line := range strings.Lines(string(text)) {
		match := listLine.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("%s: the line %q is not of the form PACKAGE TEST: REASON", path, line)
		}
		test := testID{Package: match[1], Test: match[2]}
		if !slices.Contains(tests, test) {
			tests = append(tests, test)
		}
	}
	return tests, nil
}

// argumentsFor returns the arguments that make "go test" run the given tests. The package with the most tests comes first, so that it
// does not run alone at the end.
func argumentsFor(tests []testID) []string {
	var names []string
	countByPackage := map[string]int{}
	for _, test := range tests {
		names = append(names, test.Test)
		countByPackage[test.Package]++
	}

	packages := slices.Sorted(maps.Keys(countByPackage))
	slices.SortStableFunc(packages, func(a, b string) int {
		return cmp.Compare(countByPackage[b], countByPackage[a])
	})
	pattern := "^(" + strings.Join(names, "|") + ")$"
	return append([]string{"-run", pattern}, packages...)
}
