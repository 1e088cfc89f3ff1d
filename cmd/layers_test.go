package cmd

// The folders of ops import each other in one direction, so whoever reads one of them can ignore all that come after it. The architecture
// page has that order, and this file holds the source to it. The other rules about imports are in structure_test.go.

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const architecturePage = "../ops/docs/architecture.md"

// folderRow matches a row of that page such as "ops/tables   the operations on the replicated tables".
var folderRow = regexp.MustCompile(`(?m)^ops/([a-z]+) {2,}\S`)

// readFolderOrder returns the folders of ops, each of which may import only those before it.
func readFolderOrder(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(architecturePage)
	if err != nil {
		t.Fatal(err)
	}
	var folders []string
	for _, row := range folderRow.FindAllStringSubmatch(string(text), -1) {
		folders = append(folders, row[1])
	}
	return folders
}

// folderOf returns the folder of ops that has a package, or "" if there is none.
func folderOf(pkg string) string {
	rest, isBelow := strings.CutPrefix(pkg, "postraft/ops/")
	if !isBelow {
		return ""
	}
	folder, _, _ := strings.Cut(rest, "/")
	return folder
}

// TestLayers_Imports ensures that no folder of ops imports a later one, and that the page lists exactly the folders that exist. Tests and
// the kit for those of adopt, which starts agents, are exempt.
func TestLayers_Imports(t *testing.T) {
	order := readFolderOrder(t)
	exists := map[string]bool{}
	for _, file := range parseSources(t, "ops") {
		folder := folderOf(file.pkg)
		if folder == "" || file.isTest || file.pkg == "postraft/ops/adopt/internal/adopttest" {
			continue
		}
		exists[folder] = true
		position := slices.Index(order, folder)
		if position < 0 {
			t.Errorf("%s is in the unknown folder %s: add it to %s", file.path, folder, architecturePage)
			continue
		}
		for _, name := range file.imports {
			if slices.Index(order, folderOf(name)) > position {
				t.Errorf("%s imports %s, but %s comes before %s", file.path, name, folder, folderOf(name))
			}
		}
	}
	for _, folder := range order {
		if !exists[folder] {
			t.Errorf("%s lists the folder %s, which does not exist", architecturePage, folder)
		}
	}
}

// TestLayers_Commands ensures that the commands reach an agent only through its API.
func TestLayers_Commands(t *testing.T) {
	for _, file := range parseSources(t, "cmd/internal/cli", "cmd/internal/setup", "cmd/postraft", "cmd/postraft-proxymap") {
		for _, name := range file.imports {
			if !file.isTest && under(name, "postraft/ops/service", "postraft/ops/server") {
				t.Errorf("%s imports %s, instead of package client", file.path, name)
			}
		}
	}
}
