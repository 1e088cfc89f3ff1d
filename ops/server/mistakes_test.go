package server

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
)

// wrongValues are plausible in some field of a request, and wrong in most.
var wrongValues = []string{"", "-1", "99999999999999999999", "a b,<", "ü@@\xff", "cidr"}

// mistakesIn returns variants of a valid request that have one mistake each.
func mistakesIn(valid matrixRow) []matrixRow {
	var variants []matrixRow
	vary := func(pattern, replacement string) {
		finder := regexp.MustCompile(pattern)
		for _, match := range finder.FindAllStringSubmatchIndex(valid.target, -1) {
			variants = append(variants, matrixRow{target: valid.target[:match[2]] + replacement + valid.target[match[3]:], body: valid.body})
		}
		for _, match := range finder.FindAllStringSubmatchIndex(valid.body, -1) {
			variants = append(variants, matrixRow{target: valid.target, body: valid.body[:match[2]] + replacement + valid.body[match[3]:]})
		}
	}
	for _, table := range []string{"cidr", "pcre", "missing", "no!name"} {
		vary(`\b(m|virtual)\b`, table)
	}
	for _, value := range wrongValues {
		vary(`=([^&]*)`, url.QueryEscape(value))
		vary(`/entries/(.*)`, url.PathEscape(value))
		vary(`[:\[]"([^"]*)"`, value)
	}
	if valid.body != "" {
		for _, body := range []string{"", "null", "{}", "[null]", "%zz", valid.body[:1]} {
			variants = append(variants, matrixRow{target: valid.target, body: body})
		}
	}
	return variants
}

// newMatrixWithPatterns returns a relay that also has the pattern tables "cidr" and "pcre".
func newMatrixWithPatterns(t *testing.T) *matrix {
	m := newMatrix(t)
	m.local.raw(t).wants(200, "", "PUT", "/v1/tables/cidr?type=cidr", "192.0.2.0/24 REJECT\n")
	m.local.raw(t).wants(200, "", "PUT", "/v1/tables/pcre?type=pcre", "/^x/ REJECT\n")
	return m
}

// TestMistakes_Conflict ensures that a request which does not suit a table or a relay keeps its kind, and so its exit code.
func TestMistakes_Conflict(t *testing.T) {
	t.Parallel()
	operator := newMatrixWithPatterns(t).local.raw(t)
	const kind = `"kind":"config"`
	operator.wants(409, kind, "PATCH", entryPath("cidr", "info@example.com"), `{"add":["ann@example.net"]}`)
	operator.wants(409, kind, "PUT", entryPath("pcre", "a"), `{"value":"OK"}`)
	operator.wants(409, kind, "DELETE", entryPath("pcre", "a"), "")
	operator.wants(409, kind, "GET", "/v1/route?address=a@my.org&config_dir="+url.QueryEscape(t.TempDir()), "")
}

// TestMistakes_NoServerError makes mistakes in each request that a token may send, and ensures that none gets status 500.
func TestMistakes_NoServerError(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	m := newMatrixWithPatterns(t)
	for _, pattern := range slices.Sorted(maps.Keys(permissionMatrix)) {
		// A wrong token is answered only after a pause, and has a test of its own.
		if isOperatorOnly(pattern) || pattern == "POST /login" {
			continue
		}
		method, _, _ := strings.Cut(pattern, " ")
		for _, row := range mistakesIn(permissionMatrix[pattern]) {
			if status, reply, _ := m.send("admin-writer", method, row); status == http.StatusInternalServerError {
				t.Errorf("%s %s with %q: %s", method, row.target, row.body, reply)
			}
		}
	}
}
