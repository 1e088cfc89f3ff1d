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

// listLine matches the package and the test at the start of a line. The name of a subtest may contain colons, but no white space.
var listLine = regexp.MustCompile(`^(\S+) (\S+): `)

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

// readList returns the tests and subtests in a list.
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
		tests = append(tests, testID{Package: match[1], Test: match[2]})
	}
	return tests, nil
}

// packagesOf returns the packages of some tests. The one with the most test functions comes first, so that it does not run alone at
// the end.
func packagesOf(tests []testID) []string {
	functionsByPackage := map[string][]string{}
	for _, test := range tests {
		function, _, _ := strings.Cut(test.Test, "/")
		if !slices.Contains(functionsByPackage[test.Package], function) {
			functionsByPackage[test.Package] = append(functionsByPackage[test.Package], function)
		}
	}

	packages := slices.Sorted(maps.Keys(functionsByPackage))
	slices.SortStableFunc(packages, func(a, b string) int {
		return cmp.Compare(len(functionsByPackage[b]), len(functionsByPackage[a]))
	})
	return packages
}

// patternFor returns a value for -run that selects the given tests, but not their siblings. It has one alternative for each parent:
//
//	^(TestA|TestB)$|^TestC$/^(seed=2|seed=3)$
//
// The go command takes one pattern for all packages, so a test also runs if it has the name of a listed test in another package.
func patternFor(tests []testID) string {
	namesByParent := map[string][]string{}
	for _, test := range tests {
		levels := strings.Split(regexp.QuoteMeta(test.Test), "/")
		last := len(levels) - 1
		parent := ""
		for _, level := range levels[:last] {
			parent += "^" + level + "$/"
		}
		namesByParent[parent] = append(namesByParent[parent], levels[last])
	}

	var alternatives []string
	for _, parent := range slices.Sorted(maps.Keys(namesByParent)) {
		alternatives = append(alternatives, parent+"^("+strings.Join(namesByParent[parent], "|")+")$")
	}
	return strings.Join(alternatives, "|")
}
