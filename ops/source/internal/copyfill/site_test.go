package copyfill

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/ops/source/internal/queryshape"
)

// A row has the value of each column. A filter is a column too, named after the column that it tests.
type row map[string]string

// A database has the rows of each table.
type database map[string][]row

// A table is a query, together with a function that does what a server would do with it.
type table struct {
	query string
	find  func(db database, key, user, domain string) []string
}

// equal compares as a collation that ignores case and accents does.
func equal(a, b string) bool {
	return withoutAccents(strings.ToLower(a)) == withoutAccents(strings.ToLower(b))
}

func withoutAccents(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "é", "e"), "ö", "o")
}

// where returns the rows of a table in which each of some columns has the value that follows it.
func (db database) where(table string, columnsAndValues ...string) []row {
	return slices.DeleteFunc(slices.Clone(db[table]), func(r row) bool {
		for pair := range slices.Chunk(columnsAndValues, 2) {
			if !equal(r[pair[0]], pair[1]) {
				return true
			}
		}
		return false
	})
}

func valuesOf(rows []row, column string) []string {
	var values []string
	for _, r := range rows {
		values = append(values, r[column])
	}
	return values
}

func catalog() []queryshape.CatalogTable {
	var tables []queryshape.CatalogTable
	for name, columns := range map[string]string{
		"zone":    "id name active",
		"twin":    "name base",
		"box":     "login zone_id address others enabled",
		"alias":   "source target",
		"setting": "mode",
	} {
		described := queryshape.CatalogTable{Word: name, Quoted: name, Schema: "mail", Columns: map[string]queryshape.CatalogColumn{}}
		for _, column := range strings.Fields(columns) {
			described.Columns[column] = queryshape.CatalogColumn{Quoted: column, Type: "varchar"}
			if strings.HasSuffix(column, "id") {
				described.Columns[column] = queryshape.CatalogColumn{Quoted: column, Type: "int"}
			}
		}
		tables = append(tables, described)
	}
	return tables
}

// A storedCopy implements Stored.
type storedCopy map[string]string

func (s storedCopy) Get(key []byte) ([]byte, bool) {
	value, found := s[string(key)]
	return []byte(value), found
}

func (s storedCopy) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(s)) {
			if !yield([]byte(key), []byte(s[key])) {
				return
			}
		}
	}
}

// A site is a database with the copy of one table. It implements Server.
type site struct {
	t      *testing.T
	db     database
	table  table
	stored storedCopy

	choose     keyChooser
	hasSecrets bool
	overlooked string // a column that the analysis is made to miss
	challenge  Challenge
	budget     int // the lookups that remain in this round
	lookups    int

	laterRows map[string]*Rows // what the transactions of the lookups show, if that differs from the job
}

const unlimited = 1 << 30

func newSite(t *testing.T, db database, queried table) *site {
	return &site{t: t, db: db, table: queried, stored: storedCopy{}, choose: chooseKeys}
}

func (s *site) HasBudget() bool {
	return s.budget > 0
}

func (s *site) Ask(key string, noteRows func(map[string]*Rows)) (copytable.Answer, error) {
	if s.laterRows != nil {
		noteRows(s.laterRows)
	}
	s.budget--
	s.lookups++
	return s.liveAnswer(key), nil
}

func (s *site) liveAnswer(key string) copytable.Answer {
	parts := copytable.Split(key, "")
	lacksUser := parts.User == "" && strings.Contains(s.table.query, "%u")
	lacksDomain := parts.Domain == "" && strings.Contains(s.table.query, "%d")
	values := s.table.find(s.db, key, parts.User, parts.Domain)
	if lacksUser || lacksDomain || len(values) == 0 {
		return copytable.Answer{Status: copytable.NotFound}
	}
	return copytable.Answer{Status: copytable.Found, Value: strings.Join(values, ",")}
}

func (s *site) query() Query {
	shape := queryshape.OfSQL(s.table.query, queryshape.MySQL{})
	shape.HasSecretValues = s.hasSecrets
	named := slices.DeleteFunc(catalog(), func(t queryshape.CatalogTable) bool { return !slices.Contains(shape.Tables, t.Word) })
	plan := shape.PlanSQL(named)
	for i, use := range plan.Uses {
		if use.Columns[s.overlooked] != 0 {
			delete(use.Columns, s.overlooked)
			plan.Uses[i].Paths = nil
			plan.Gate = nil
			plan.WholeAddresses = nil
			plan.Joins = nil
		}
	}
	return Query{Shape: shape, Plan: plan, Definition: s.table.query}
}

// withSample gives a job the first rows of the columns that the query names, and continues the last challenge.
func (s *site) withSample(job *Job) {
	job.Challenge = s.challenge
	words := queryshape.Words(s.table.query, queryshape.MySQL{})
	for _, name := range words {
		var sampled SampleTable
		for _, r := range s.db[name][:min(len(s.db[name]), 50)] {
			var values []string
			for _, column := range words {
				values = append(values, r[column])
			}
			sampled.Rows = append(sampled.Rows, values)
		}
		job.Sample = append(job.Sample, sampled)
	}
}

// read returns the rows that a query uses.
func (s *site) read(query Query) map[string]*Rows {
	columns := map[string][]string{}
	for name, column := range query.Plan.Columns {
		columns[name] = distinct(append(columns[name], column))
	}
	tables := map[string]*Rows{}
	for name := range columns {
		tables[name] = NewRows(columns[name])
		for _, r := range s.db[name] {
			var cells [][]byte
			for _, column := range columns[name] {
				if filter, isFilter := strings.CutPrefix(column, "CASE WHEN"); isFilter {
					column = strings.Fields(filter)[0]
				}
				cells = append(cells, []byte(r[column]))
			}
			tables[name].Add(slices.All(cells))
		}
	}
	return tables
}

// round updates the copy as a new reader would, which knows nothing but the stored entries.
func (s *site) round(budget int, change ...func(*Job)) Result {
	s.t.Helper()
	s.budget = budget
	s.lookups = 0
	query := s.query()
	job := Job{Query: query, Server: s, Stored: s.stored, Tables: s.read(query)}
	job.Names = func() *Names { return NewNames([]Query{query}, job.Tables, []dict.Content{}) }
	for _, apply := range change {
		apply(&job)
	}
	result, err := updateWith(job, s.choose)
	if err != nil {
		s.t.Fatal(err)
	}
	s.challenge = result.Challenge
	if result.StartsAfresh {
		clear(s.stored)
	}
	maps.Copy(s.stored, result.Edits)
	maps.DeleteFunc(s.stored, func(_, value string) bool { return value == "" })
	return result
}

func (s *site) lookUp(key string) copytable.Answer {
	return copytable.NewFromStrings(func(key string) string { return s.stored[key] }).Lookup(key)
}

// wantAnswers ensures that the copy has the server's answer for each key.
func (s *site) wantAnswers(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		if got, want := s.lookUp(key), s.liveAnswer(key); got != want {
			s.t.Fatalf("%s: the copy has %+v, and the server %+v", key, got, want)
		}
	}
}

func (s *site) wantNoAnswer(keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		if got := s.lookUp(key); got.Status != copytable.Unknown {
			s.t.Fatalf("%s: the copy has %+v", key, got)
		}
	}
}

// largeDatabase returns a hundred mailboxes in each of some domains, and an alias for every tenth domain.
func largeDatabase(domains int) database {
	db := database{}
	for i := range domains {
		name := fmt.Sprintf("d%d.berlin", i)
		db["zone"] = append(db["zone"], row{"id": fmt.Sprint(i), "name": name, "active": "1"})
		if i%10 == 0 {
			db["twin"] = append(db["twin"], row{"name": "old-" + name, "base": name})
		}
		for j := range 100 {
			login := fmt.Sprintf("first.last%d", 100*i+j)
			db["box"] = append(db["box"], row{"login": login, "zone_id": fmt.Sprint(i), "address": login + "@" + name, "enabled": "1"})
		}
	}
	return db
}

// tables returns queries as sites have them, by a short name.
func tables() map[string]table {
	inActiveZones := func(db database, boxes []row) []row {
		return slices.DeleteFunc(boxes, func(box row) bool { return len(db.where("zone", "id", box["zone_id"], "active", "1")) == 0 })
	}
	return map[string]table{
		"whole key": {
			query: "SELECT target FROM alias WHERE source = '%s'",
			find: func(db database, key, _, _ string) []string {
				return valuesOf(db.where("alias", "source", key), "target")
			},
		},
		"behind a join": {
			query: "SELECT login FROM box JOIN zone z ON z.id = zone_id WHERE address = '%s' AND z.active = 1",
			find: func(db database, key, _, _ string) []string {
				return valuesOf(inActiveZones(db, db.where("box", "address", key)), "login")
			},
		},
		"login and domain": {
			query: "SELECT enabled FROM box, zone WHERE id = zone_id AND login = '%u' AND name = '%d'",
			find: func(db database, _, user, domain string) (values []string) {
				for _, zone := range db.where("zone", "name", domain) {
					values = append(values, valuesOf(db.where("box", "login", user, "zone_id", zone["id"]), "enabled")...)
				}
				return values
			},
		},
		"alias domain": {
			query: "SELECT address FROM box, twin WHERE name = '%d' AND address = CONCAT('%u', '@', base) AND enabled = 1",
			find: func(db database, _, user, domain string) (values []string) {
				for _, twin := range db.where("twin", "name", domain) {
					values = append(values, valuesOf(db.where("box", "address", user+"@"+twin["base"], "enabled", "1"), "address")...)
				}
				return values
			},
		},
		"joined cells": {
			query: "SELECT enabled FROM box LEFT JOIN zone ON id = zone_id WHERE CONCAT(login, '@', name) = '%s'",
			find: func(db database, key, _, _ string) (values []string) {
				for _, box := range db["box"] {
					for _, zone := range db.where("zone", "id", box["zone_id"]) {
						if equal(box["login"]+"@"+zone["name"], key) {
							values = append(values, box["enabled"])
						}
					}
				}
				return values
			},
		},
		"list": {
			query: "SELECT address FROM box WHERE FIND_IN_SET('%u', others)",
			find: func(db database, _, user, _ string) (values []string) {
				for _, box := range db["box"] {
					if slices.ContainsFunc(strings.Split(box["others"], ","), func(item string) bool { return equal(item, user) }) {
						values = append(values, box["address"])
					}
				}
				return values
			},
		},
		"catch-all unless a mailbox": {
			query: "SELECT target FROM alias WHERE source = '@%d' AND NOT EXISTS (SELECT 1 FROM box WHERE address = '%s')",
			find: func(db database, key, _, domain string) []string {
				if len(db.where("box", "address", key)) > 0 {
					return nil
				}
				return valuesOf(db.where("alias", "source", "@"+domain), "target")
			},
		},
		"itself or in an alias domain": {
			query: "SELECT login FROM box WHERE address = '%s' OR address IN (SELECT CONCAT('%u', '@', base) FROM twin WHERE name = '%d')",
			find: func(db database, key, user, domain string) (values []string) {
				wanted := []string{key}
				for _, twin := range db.where("twin", "name", domain) {
					wanted = append(wanted, user+"@"+twin["base"])
				}
				for _, box := range db["box"] {
					if slices.ContainsFunc(wanted, func(address string) bool { return equal(address, box["address"]) }) {
						values = append(values, box["login"])
					}
				}
				return values
			},
		},
		"trimmed": {
			query: "SELECT target FROM alias WHERE TRIM(LEADING '@' FROM source) = '%s'",
			find: func(db database, key, _, _ string) (values []string) {
				for _, alias := range db["alias"] {
					if equal(strings.TrimLeft(alias["source"], "@"), key) {
						values = append(values, alias["target"])
					}
				}
				return values
			},
		},
		"two steps": {
			query: "SELECT b.target FROM alias a JOIN alias b ON b.source = a.target WHERE a.source = '%s'",
			find: func(db database, key, _, _ string) (values []string) {
				for _, first := range db.where("alias", "source", key) {
					values = append(values, valuesOf(db.where("alias", "source", first["target"]), "target")...)
				}
				return values
			},
		},
		"domain of addresses": {
			query: "SELECT login FROM box WHERE SUBSTRING_INDEX(address, '@', -1) = '%s'",
			find: func(db database, key, _, _ string) (values []string) {
				for _, box := range db["box"] {
					if equal(copytable.Split(box["address"], "").Domain, key) {
						values = append(values, box["login"])
					}
				}
				return values
			},
		},
		"with or without extension": {
			query: "SELECT target FROM alias WHERE source = '%s' OR source = CONCAT(SUBSTRING_INDEX('%u', '+', 1), '@%d')",
			find: func(db database, key, user, domain string) []string {
				found := db.where("alias", "source", key)
				if plain, _, hasExtension := strings.Cut(user, "+"); hasExtension {
					found = append(found, db.where("alias", "source", plain+"@"+domain)...)
				}
				return valuesOf(found, "target")
			},
		},
		"global setting": {
			query: "SELECT mode FROM setting, zone WHERE name = '%d'",
			find: func(db database, _, _, domain string) (values []string) {
				for range db.where("zone", "name", domain) {
					values = append(values, valuesOf(db["setting"], "mode")...)
				}
				return values
			},
		},
	}
}
