package cmd

// The folders of ops import each other in one direction, so whoever reads one of them can ignore all that come after it. This file has
// that order, and holds the source and its three descriptions to it. The other rules about imports are in structure_test.go.

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers lists the folders in ops and ops/internal. Each may import only those before it.
var layers = []string{
	"acl", "board", "cachesettings",
	"changeset", "hold", "threeway",
	"hostmemory", "lastexit", "loginpause",
	"tables",
	"api", "opstest",
	"fsutil", "task", "filestate",
	"keyring", "autosave",
	"postfix",
	"route", "access",
	"relays",
	"migration",
	"check", "client",
	"service",
	"server",
	"feature",
	"agent",
	"adopt",
	"sourcesync", "filewatch",
}

// features lists the folders in ops. Each may import only those before it.
var features = []string{
	"stale",
	"mirror",
	"bans",
	"caches",
	"connection",
	"database",
	"adopted",
	"standby",
	"review",
	"helpdesk",
	"validation",
	"watchedfiles",
	"console",
}

// layerOf returns the folder in ops or ops/internal that has a package, or "" if there is none.
func layerOf(pkg string) string {
	if folder := folderIn("postraft/ops/internal", pkg); folder != "" {
		return folder
	}
	return folderIn("postraft/ops", pkg)
}

// featureOf returns the folder in ops that has a package, or "" if there is none.
func featureOf(pkg string) string {
	return folderIn("postraft/ops", pkg)
}

func folderIn(parent, pkg string) string {
	rest, isBelow := strings.CutPrefix(pkg, parent+"/")
	if !isBelow {
		return ""
	}
	folder, _, _ := strings.Cut(rest, "/")
	return folder
}

// TestLayers_Imports ensures that no folder of ops imports a later one.
func TestLayers_Imports(t *testing.T) {
	wantImportOrder(t, layers, layerOf)
}

// TestFeatures_Imports ensures that no feature imports a later one.
func TestFeatures_Imports(t *testing.T) {
	wantImportOrder(t, features, featureOf)
}

// wantImportOrder fails for an import against the order, and unless the order lists exactly the folders that exist. Tests are exempt.
func wantImportOrder(t *testing.T, order []string, folderOf func(pkg string) string) {
	t.Helper()
	exists := map[string]bool{}
	for _, file := range parseSources(t, "ops") {
		folder := folderOf(file.pkg)
		if folder == "" || file.isTest {
			continue
		}
		exists[folder] = true
		position := slices.Index(order, folder)
		if position < 0 {
			t.Errorf("%s is in the unknown folder %s: add it to the order in layers_test.go", file.path, folder)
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
			t.Errorf("the order lists the folder %s, which does not exist", folder)
		}
	}
}

// TestLayers_Documented ensures that the architecture page and the package comments show the order of this file.
func TestLayers_Documented(t *testing.T) {
	afterFeature := slices.Index(layers, "feature") + 1
	for path, want := range map[string][]string{
		"../ops/doc.go":               layers,
		"../ops/doc.go":               features,
		"../ops/docs/architecture.md": slices.Concat(layers[:afterFeature], features, layers[afterFeature:]),
	} {
		if got := foldersListedIn(t, path); !slices.Equal(got, want) {
			t.Errorf("%s lists\n%v, want\n%v", path, got, want)
		}
	}
}

// listRow matches the first column of a row such as "check, client   find mistakes ...", also in a comment.
var listRow = regexp.MustCompile(`(?m)^(?://\t| {2})?([a-z]+(?:, [a-z]+)*) {2,}\S`)

// foldersListedIn returns the names in the first column of a file's list of folders.
func foldersListedIn(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var folders []string
	for _, row := range listRow.FindAllStringSubmatch(string(text), -1) {
		folders = append(folders, strings.Split(row[1], ", ")...)
	}
	return folders
}
