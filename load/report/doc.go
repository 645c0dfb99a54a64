// Package report presents the outcome of a load test as JSON, as an HTML page, or as a comparison of two tests.
//
// It owns both file formats and measures nothing. The page is self-contained: its plots are inline SVG, and it has no
// scripts or external links.
//
//	run --> Outcome --> JSON, HTML
//	                     |
//	        Read  <------'  two of them --> Compare
package report
