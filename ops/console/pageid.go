package console

// Each rendered page gets a random ID, which its forms send back in a hidden field. The ID tells a double click, which sends the same
// ID twice, from a person who opens a form again and enters the same values.
//
// The field is added to the finished HTML, so that no template can forget it.

import (
	"crypto/rand"
	"regexp"
)

// pageIDField is the hidden field with the ID of the page that a form comes from.
const pageIDField = "page_id"

// postFormTag matches the start tag of a form that is sent with POST.
// The contents of a table cannot match, because html/template escapes "<" in all values.
var postFormTag = regexp.MustCompile(`<form [^>]*method="post"[^>]*>`)

// withPageID adds the same new ID to each POST form of a page.
func withPageID(page []byte) []byte {
	field := `<input type="hidden" name="` + pageIDField + `" value="` + rand.Text() + `">`
	return postFormTag.ReplaceAll(page, []byte("${0}"+field))
}
