// Command generated uses the API through a client that oapi-codegen has generated from openapi.json: generated URL TOKEN.
//
// It is a module of its own, so that postraft does not depend on the generator. It exits 1 at the first call that fails.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"slices"
)

//go:generate go tool oapi-codegen -generate types,client -package main -o client.go openapi.json

// check ends the program if a call has failed, or if its decoded reply is not as expected.
func check(call string, err error, isExpected func() bool) {
	if err != nil {
		log.Fatalf("%s: %v", call, err)
	}
	if !isExpected() {
		log.Fatalf("%s: unexpected reply", call)
	}
}

func main() {
	url, token := os.Args[1], os.Args[2]
	client, err := NewClientWithResponses(url, WithRequestEditorFn(func(_ context.Context, request *http.Request) error {
		request.Header.Set("Authorization", "Bearer "+token)
		return nil
	}))
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	changeEntries(ctx, client)
	changePeople(ctx, client)
	changeTokens(ctx, client)
	readSite(ctx, client)
}

func changeEntries(ctx context.Context, client *ClientWithResponses) {
	const table, key = "aliases", "team+a/b@example.com"
	put, err := client.PutEntryWithResponse(ctx, table, key, nil, PutEntryJSONRequestBody{Value: new("bob@example.com")})
	check("put", err, func() bool { return put.JSON200 != nil && *put.JSON200.Changed })

	edit := EditMembersJSONRequestBody{Add: &[]string{"carol@example.org"}}
	added, err := client.EditMembersWithResponse(ctx, table, key, nil, edit)
	check("add a member", err, func() bool { return added.JSON200 != nil && *added.JSON200.Changed })

	got, err := client.GetEntryWithResponse(ctx, table, key, nil)
	check("get", err, func() bool { return got.JSON200 != nil && *got.JSON200.Value == "bob@example.com, carol@example.org" })

	history, err := client.GetHistoryWithResponse(ctx, table, &GetHistoryParams{Key: new(key)})
	check("history", err, func() bool { return history.JSON200 != nil && len(*history.JSON200.Events) == 2 })

	imported, err := client.ImportTableWithTextBodyWithResponse(ctx, table, &ImportTableParams{Merge: new(true), DryRun: new(true)},
		"sales@example.com bob@example.com\n")
	check("import", err, func() bool { return imported.JSON200 != nil && *imported.JSON200.Added == 1 })

	deleted, err := client.DeleteEntryWithResponse(ctx, table, key, nil)
	check("delete", err, func() bool { return deleted.JSON200 != nil })

	missing, err := client.GetEntryWithResponse(ctx, table, key, nil)
	check("get a missing entry", err, func() bool {
		problem := missing.ApplicationproblemJSONDefault
		return problem != nil && *problem.Status == http.StatusNotFound
	})
}

func changePeople(ctx context.Context, client *ClientWithResponses) {
	arrival, err := client.AddPersonWithResponse(ctx, nil, AddPersonJSONRequestBody{Address: "kim@example.com"})
	check("arrival", err, func() bool { return arrival.JSON200 != nil && *arrival.JSON200.Changed })

	renamed, err := client.RenamePersonWithResponse(ctx, nil, RenamePersonJSONRequestBody{Address: "kim@example.com", NewAddress: "kay@example.com"})
	check("change of name", err, func() bool { return renamed.JSON200 != nil && len(*renamed.JSON200.Remarks) > 0 })

	departure, err := client.RemovePersonWithResponse(ctx, nil, RemovePersonJSONRequestBody{Address: "kay@example.com", Outcome: "reject"})
	check("departure", err, func() bool { return departure.JSON200 != nil && *departure.JSON200.Changed })

	undone, err := client.UndoChangeWithResponse(ctx, &UndoChangeParams{Index: *departure.JSON200.Index})
	check("undo", err, func() bool { return undone.JSON200 != nil && *undone.JSON200.Entries > 0 })
}

func changeTokens(ctx context.Context, client *ClientWithResponses) {
	created, err := client.CreateTokenWithResponse(ctx, nil, CreateTokenJSONRequestBody{Name: "monitor"})
	check("create a token", err, func() bool { return created.JSON200 != nil && *created.JSON200 != "" })

	tokens, err := client.ListTokensWithResponse(ctx, nil)
	check("list the tokens", err, func() bool {
		return tokens.JSON200 != nil && slices.ContainsFunc(*tokens.JSON200, func(token Token) bool { return token.Name == "monitor" })
	})

	revoked, err := client.RevokeTokenWithResponse(ctx, "monitor", nil)
	check("revoke a token", err, func() bool { return revoked.StatusCode() == http.StatusOK })
}

func readSite(ctx context.Context, client *ClientWithResponses) {
	status, err := client.GetStatusWithResponse(ctx, nil)
	check("status", err, func() bool { return status.JSON200 != nil && *status.JSON200.Ready })

	route, err := client.TraceRouteWithResponse(ctx, &TraceRouteParams{Address: "kay@example.com"})
	check("route", err, func() bool { return route.JSON200 != nil && *route.JSON200.Result == "accepted" })

	review, err := client.CheckSiteWithResponse(ctx, nil)
	check("check", err, func() bool { return review.JSON200 != nil && *review.JSON200.Checked.Tables > 0 })
}
