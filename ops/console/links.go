package console

// Templates and handlers write links as absolute paths, such as "/tables". This file makes them relative before they
// are sent. The console then works below any path of a reverse proxy, without having to know that path.

import (
	"bytes"
	"net/http"
	"net/url"
	"strings"
)

// pathToRoot returns the relative URL of the console's start page, as seen from the page at current.
func pathToRoot(current *url.URL) string {
	depth := strings.Count(current.EscapedPath(), "/") - 1
	if depth <= 0 {
		return "./"
	}
	return strings.Repeat("../", depth)
}

// withRelativeLinks rewrites the links and form actions of the page at current. It cannot alter data, because
// html/template escapes every quotation mark in that.
func withRelativeLinks(page []byte, current *url.URL) []byte {
	root := pathToRoot(current)
	for _, attribute := range []string{` href="`, ` action="`} {
		page = bytes.ReplaceAll(page, []byte(attribute+"/"), []byte(attribute+root))
	}
	return page
}

// redirect sends the browser to an absolute path of the console. http.Redirect would not keep the location relative.
func redirect(w http.ResponseWriter, r *http.Request, path string) {
	w.Header().Set("Location", pathToRoot(r.URL)+strings.TrimPrefix(path, "/"))
	w.WriteHeader(http.StatusSeeOther)
}
