// Package theme is the look that the console and the status page share: one stylesheet, the wordmark and the icons. Everything is
// inline or embedded, so a page needs no other host.
package theme

import (
	_ "embed"
	"html/template"
	"net/url"
)

// Stylesheet is the CSS of all pages.
//
//go:embed style.css
var Stylesheet string

// logo is an envelope on a raft, on a grid of 24 by 24.
const logo = `<rect x="4" y="3.5" width="16" height="11" rx="1.5"/><path d="m4.5 5 7.5 5.5 7.5-5.5` +
	`M2 19.5q2.5-2.5 5 0t5 0 5 0 5 0"/>`

// Funcs returns the functions that templates use: wordmark, favicon, stylesheet, and icon with a name.
func Funcs() template.FuncMap {
	return template.FuncMap{
		"wordmark":   wordmark,
		"favicon":    favicon,
		"icon":       icon,
		"stylesheet": func() template.CSS { return template.CSS(Stylesheet) },
	}
}

func wordmark() template.HTML {
	return `<span class="wordmark">` + drawing(logo) + `<span>post<b>raft</b></span></span>`
}

// favicon returns the link to the logo. Without one, a browser would request /favicon.ico.
func favicon() template.HTML {
	const image = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24" fill="none" stroke="#2f74d0" stroke-width="2">` + logo + `</svg>`
	return template.HTML(`<link rel="icon" href="data:image/svg+xml,` + url.PathEscape(image) + `">`)
}

// icon returns a decorative icon in the color of the surrounding text. An unknown name gives a dot.
func icon(name string) template.HTML {
	shapes, known := iconShapes[name]
	if !known {
		shapes = `<circle cx="12" cy="12" r="2"/>`
	}
	return drawing(shapes)
}

func drawing(shapes string) template.HTML {
	return template.HTML(`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">` + shapes + `</svg>`)
}

const ring = `<circle cx="12" cy="12" r="9"/>`

// iconShapes has the outlines of the icons. Those named good, warn and bad belong to the CSS classes of the same names.
var iconShapes = map[string]string{
	"overview": `<path d="M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z"/>`,
	"search":   `<circle cx="10.5" cy="10.5" r="6.5"/><path d="m15.5 15.5 5 5"/>`,
	"domain":   ring + `<ellipse cx="12" cy="12" rx="4" ry="9"/><path d="M3 12h18"/>`,
	"table":    `<rect x="3" y="4" width="18" height="16" rx="2"/><path d="M3 9.5h18M3 14.5h18M9.5 9.5V20"/>`,
	"clock":    ring + `<path d="M12 7v5l3.5 2"/>`,
	"history":  `<path d="M4 6h2M4 12h2M4 18h2M10 6h10M10 12h10M10 18h6"/>`,
	"relay":    `<rect x="3" y="4" width="18" height="6.5" rx="1.5"/><rect x="3" y="13.5" width="18" height="6.5" rx="1.5"/>`,
	"person":   `<circle cx="12" cy="8" r="4"/><path d="M4.5 20.5c0-8 15-8 15 0"/>`,
	"list":     `<circle cx="9" cy="8.5" r="3.5"/><path d="M2.5 20c0-7 13-7 13 0M15.5 5a3.5 3.5 0 0 1 0 7M18 15c2 .7 3.5 2.4 3.5 5"/>`,
	"key":      `<circle cx="8" cy="15" r="4.5"/><path d="m11.2 11.8 8.3-8.3M16.5 6.5l3 3"/>`,
	"add":      `<path d="M12 5v14M5 12h14"/>`,
	"forward":  `<path d="M4 19c0-7 4-9 15-9M14 5l5 5-5 5"/>`,
	"block":    ring + `<path d="m5.7 5.7 12.6 12.6"/>`,
	"download": `<path d="M12 4v11M7.5 11l4.5 4.5 4.5-4.5M5 20h14"/>`,
	"upload":   `<path d="M12 16V5M7.5 9 12 4.5 16.5 9M5 20h14"/>`,
	"good":     ring + `<path d="m8 12.5 3 3 5-6.5"/>`,
	"warn":     `<path d="M12 3.5 21.5 20h-19zM12 10v4M12 17v.1"/>`,
	"bad":      ring + `<path d="m9 9 6 6M15 9l-6 6"/>`,
}
