package devcluster

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/tables"
)

// SampleTable is the table of virtual aliases, which every cluster starts with. Scripts rely on its name and its entries.
const SampleTable = "virtual_alias"

// site holds the Postfix configuration and the tables of the sample site.
//
//go:embed site
var site embed.FS

// A siteTable is a table whose first content is the file of the same name in site/tables.
type siteTable struct {
	name string
	typ  string

	// edits are made one by one after the import, so that the history has something to show.
	edits []edit
}

// An edit sets an entry, or deletes it if the value is empty.
type edit struct {
	key     string
	value   string
	details api.EntryDetails
}

func sampleTable() siteTable {
	return siteTable{name: SampleTable, typ: dict.TypeHash}
}

func siteTables() []siteTable {
	return []siteTable{
		sampleTable(),
		{name: "system_aliases", typ: dict.TypeHash},
		{name: "domains", typ: dict.TypeHash},
		{name: "client_access", typ: dict.TypeCIDR, edits: []edit{
			{key: "198.51.100.77", value: "REJECT Too many failed logins", details: api.EntryDetails{Expires: "7d"}},
		}},
		{name: "transport", typ: dict.TypeHash, edits: []edit{
			{key: "lists.example.com", value: "relay:[lists2.example.com]:25"},
		}},
		{name: "recipients", typ: dict.TypeHash, edits: []edit{
			{key: "erin@example.com", value: "OK"},
			{key: "dave@example.com"},
		}},
		{name: "sender_access", typ: dict.TypeHash, edits: []edit{
			{key: "invoice@phish.example", value: "REJECT Reported as phishing", details: api.EntryDetails{Note: new("Ticket 4711")}},
		}},
	}
}

// ensureTables creates the given tables, except those that an earlier run has left.
func ensureTables(ctx context.Context, agent *client.Client, wanted []siteTable) error {
	for _, table := range wanted {
		_, err := agent.Table(ctx, table.name)
		if api.HasKind(err, api.NotFound) {
			err = table.create(ctx, agent)
		}
		if err != nil {
			return fmt.Errorf("create the sample table %s: %w", table.name, err)
		}
	}
	return nil
}

func (t siteTable) create(ctx context.Context, agent *client.Client) error {
	text, err := site.ReadFile("site/tables/" + t.name)
	if err != nil {
		return err
	}
	file, err := tablefile.Load(bytes.NewReader(text), t.name, t.typ, dict.SourceOptions{}, tablefile.Options{})
	if err != nil {
		return err
	}
	_, err = agent.Import(ctx, t.name, tables.ImportOptions{Type: t.typ}, file.All())
	if err != nil {
		return err
	}

	for _, edit := range t.edits {
		if edit.value == "" {
			_, err = agent.Delete(ctx, t.name, []byte(edit.key), false)
		} else {
			err = agent.PutWithDetails(ctx, t.name, []byte(edit.key), []byte(edit.value), edit.details, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writePostfixConfig writes the site's Postfix configuration to dir. It keeps existing files, which the user may have edited.
func writePostfixConfig(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	files, err := site.ReadDir("site/postfix")
	if err != nil {
		return err
	}
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		_, err := os.Stat(path)
		if !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		text, err := site.ReadFile("site/postfix/" + file.Name())
		if err != nil {
			return err
		}
		if err := writePostfixFile(path, text); err != nil {
			return err
		}
	}
	return nil
}

// writePostfixFile writes a configuration file and backdates it, because Postfix's commands wait until it is a few seconds old.
func writePostfixFile(path string, text []byte) error {
	if err := os.WriteFile(path, text, 0o644); err != nil {
		return err
	}
	past := time.Now().Add(-time.Minute)
	return os.Chtimes(path, past, past)
}
