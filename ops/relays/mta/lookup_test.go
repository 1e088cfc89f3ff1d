package mta

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/proxy"
)

// instanceWith returns an instance with the stock services and some parameters.
func instanceWith(parameters map[string]string) *Instance {
	return inputs{}.newInstance(model{config: conf.Load(conf.Source{Parameters: parameters})}, nil)
}

// TestInstance_Lookup ensures that a trace gets an answer of postmap(1) only where a daemon would get the same.
func TestInstance_Lookup(t *testing.T) {
	const account = "ann:x:1:1:Ann:/home/ann:/bin/sh"
	found := route.Answer{Found: true, Value: account}
	for _, test := range []struct {
		query     route.Query
		want      route.Answer
		wantError string
	}{
		{query: route.Query{Table: "hash:/t", Partial: true}, want: found},
		{query: route.Query{Table: "proxy:pcre:/t", Partial: true}, want: route.Answer{Skipped: true}},
		{query: route.Query{Table: "proxy:unix:passwd.byname"}, want: route.Answer{Found: true, Value: "ann", Home: "/home/ann"}},
		{query: route.Query{Table: "fail:t"}, wantError: dict.ErrRetry.Error()},
		{query: route.Query{Table: "randmap:{a}"}, wantError: "random"},
		{query: route.Query{Table: "regexp:{{/(a)/ $1}}"}, want: found},
		{query: route.Query{Table: "regexp:{{/a/ b}}", NoRegSub: true}, want: found},
		{query: route.Query{Table: "inline:{a=$1}", NoRegSub: true}, want: found},
		{query: route.Query{Table: "regexp:{{/(a)/ $1}}", NoRegSub: true}, wantError: "$number"},
		{query: route.Query{Table: "pcre:{{/(a)/ $1}}", NoRegSub: true}, wantError: "$number"},
	} {
		instance := instanceWith(nil)
		instance.postmap.postfix = func(context.Context, string, io.Reader, ...string) ([]byte, string, error) {
			return []byte("ann\t" + account + "\n"), "", nil
		}
		test.query.Key = "ann"
		got, err := instance.Tracer(t.Context()).Lookup(test.query)
		if !reflect.DeepEqual(got, test.want) || (err == nil) != (test.wantError == "") || !strings.Contains(fmt.Sprint(err), test.wantError) {
			t.Errorf("%+v: got %+v, %v", test.query, got, err)
		}
	}
}

// TestSetup_WithRaftTables ensures that raft tables get only the lookups and flags that would pass through proxymap(8).
func TestSetup_WithRaftTables(t *testing.T) {
	others := route.Tracer{Lookup: func(route.Query) (route.Answer, error) { return route.Answer{Value: "other"}, nil }}
	raft := RaftTables{Lookup: func(table string, _ route.Query, flags dict.Flags) (route.Answer, error) {
		if flags == dict.NoRegSub {
			table += " without substitution"
		}
		return route.Answer{Value: table}, nil
	}}
	for _, test := range []struct {
		version string
		query   route.Query
		want    string
	}{
		{version: "3.11.0", query: route.Query{Table: "proxy:raft:t"}, want: "t"},
		{version: "3.11.0", query: route.Query{Table: "proxy:raft:t", NoRegSub: true}, want: "t without substitution"},
		{version: "3.10.0", query: route.Query{Table: "proxy:raft:t", NoRegSub: true}, want: "t"},
		{query: route.Query{Table: "proxy:mysql:/q"}, want: "people"},
		{query: route.Query{Table: "proxy:mysql:/q", Direct: true}, want: "other"},
		{query: route.Query{Table: "mysql:/q"}, want: "other"},
	} {
		setup := Setup{Version: test.version, Aliases: proxy.Aliases{"mysql:/q": "people"}}
		if got, err := setup.WithRaftTables(others, raft).Lookup(test.query); err != nil || got.Value != test.want {
			t.Errorf("%+v: got %q, %v", test, got.Value, err)
		}
	}
}

// TestInstance_Locate ensures that each type of table leads to the file that a daemon in the queue directory would open.
func TestInstance_Locate(t *testing.T) {
	instance := instanceWith(map[string]string{"queue_directory": "/queue"})
	for table, want := range map[string]string{
		"hash:/t":                       "/t.db",
		"lmdb:t":                        "/queue/t.lmdb",
		"texthash:/t":                   "/t",
		"pcre:/t":                       "/t",
		"pcre:{{/a/ b}}":                "",
		"ldap:/t.cf":                    "/t.cf",
		"ldap:prefix":                   "",
		"static:/t":                     "",
		"socketmap:unix:private/s:map":  "/queue/private/s",
		"socketmap:unix:/missing/s:map": "/missing/s",
		"socketmap:unix:/s":             "",
		"socketmap:inet:host:1:map":     "",
	} {
		if _, got := instance.locate(table); got != want {
			t.Errorf("%s: got %q, want %q", table, got, want)
		}
	}
}

// TestInstance_MayExist ensures that a table is called missing only where the agent sees the same files as Postfix.
func TestInstance_MayExist(t *testing.T) {
	dir := t.TempDir()
	for _, test := range []struct {
		table   string
		isApart bool
		want    bool
	}{
		{table: "static:x", want: true},
		{table: "pcre:" + dir + "/unshared/t"},
		{table: "pcre:" + dir + "/unshared/t", isApart: true, want: true},
		{table: "pcre:" + dir + "/t", isApart: true},
		{table: "pcre:/var/tmp/postraft-never-created/t", want: true},
	} {
		instance := instanceWith(nil)
		instance.mayBeInOtherContainer = test.isApart
		if got := instance.mayExist(test.table); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
