package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// line is one line of the screen. Its text may come from any program, so only draw() turns it into output.
type line struct {
	text string
	tone explain.Tone
}

func (m *model) View() tea.View {
	var out []string
	top, bottom := m.top(), m.bottom()
	room := m.room()
	body := m.body(room)
	for _, l := range slices.Concat(top, body, make([]line, max(room-len(body), 0)), bottom) {
		out = append(out, m.draw(l))
	}
	v := tea.NewView(strings.Join(out[:min(len(out), m.height)], "\n"))
	v.AltScreen = true
	return v
}

func clean(text string) string { return strings.ReplaceAll(status.PlainText(text), "\t", "    ") }

func (m *model) draw(l line) string {
	text := ansi.Truncate(clean(l.text), m.width, "~")
	if m.Colours {
		return l.tone.Paint(text)
	}
	return text
}

// wrap breaks texts into lines that fit.
func (m *model) wrap(tone explain.Tone, texts ...string) (lines []line) {
	for _, text := range texts {
		if text = clean(text); ansi.StringWidth(text) > m.width {
			text = strings.ReplaceAll(ansi.Wrap(text, max(m.width-2, 10), ""), "\n", "\n  ")
		}
		for part := range strings.SplitSeq(text, "\n") {
			lines = append(lines, line{part, tone})
		}
	}
	return lines
}

func atMost(n int, lines []line) []line { return lines[:min(len(lines), n)] }

// shortened is like atMost, but marks the cut.
func shortened(n int, lines []line) []line {
	if len(lines) > n {
		lines[n-1].text += "~"
	}
	return atMost(n, lines)
}

func (m *model) room() int { return max(m.height-len(m.top())-len(m.bottom()), 1) }

func (m *model) top() []line {
	p := m.picture
	if p.Headline.Title == "" {
		return []line{{text: "regent top: waiting for a node to answer"}}
	}
	age := ""
	if !p.Taken.IsZero() {
		age = fmt.Sprintf(", as %s saw it %v ago", cmp.Or(p.Node, "the store"), time.Since(p.Taken).Round(time.Second))
	}
	lines := []line{{fmt.Sprintf("%s%s (cluster %s%s)", mark(p.Headline.Tone), p.Headline.Title, p.Cluster, age), p.Headline.Tone}}
	lines = append(lines, shortened(2, m.wrap(explain.Normal, strings.Join(p.Headline.Facts, "; ")))...)
	if all := p.Headline.Problems; len(all) > 0 && (m.screen == appList || m.screen == nodeList) {
		first := m.wrap(p.Headline.Tone, all[0])
		if lines = append(lines, shortened(2, first)...); len(all) > 1 || len(first) > 2 {
			lines = append(lines, line{text: fmt.Sprintf("%s in all. To read them, press p", status.Counted(len(all), "problem"))})
		}
	}
	return append(lines, line{})
}

// mark shows a tone without colours.
func mark(t explain.Tone) string {
	return map[explain.Tone]string{explain.Warning: "! ", explain.Alarm: "!! "}[t]
}

var keys = map[screen]string{
	appList:  "w why  l logs  t takeover  d drain its node  / filter  Tab nodes  q quit",
	nodeList: "d drain or undrain  Tab apps  q quit",
	problems: "j k scroll  q back",
	why:      "j k scroll  q back",
	logs:     "j k scroll  G follow new lines  q back",
	targets:  "j k choose  Enter show what will happen  q back",
	confirm:  "y yes, do it  n no",
}

func (m *model) bottom() (lines []line) {
	if m.screen == appList {
		if i := slices.IndexFunc(m.picture.Rows, func(r explain.Row) bool { return r.Name == m.app }); i >= 0 {
			r := m.picture.Rows[i]
			notes := slices.Clone(r.Notes)
			if r.State != status.AppRunning { // the column may be too narrow
				notes = slices.Insert(notes, 0, r.Progress)
			}
			for _, s := range r.Seats {
				if s.Obstacle != "" {
					notes = append(notes, fmt.Sprintf("%s can't take over: %s", s.Node, s.Obstacle))
				}
			}
			if len(notes) > 0 {
				lines = shortened(3, m.wrap(r.Tone, string(r.Name)+": "+strings.Join(notes, "; ")))
			}
		}
	}
	if m.message != "" {
		lines = append(lines, shortened(3, m.wrap(explain.Normal, m.message))...)
	}
	help := keys[m.screen]
	switch {
	case m.typing:
		help = "filter: " + m.filter + "_   Enter keep  Esc clear"
	case m.screen == confirm && m.preview.Refusal != "":
		help = "q back"
	case m.screen == appList && m.filter != "":
		lines = append(lines, line{text: fmt.Sprintf("only apps that match %q. To see all, press Esc", m.filter)})
	}
	return append(lines, line{text: help})
}

func (m *model) body(room int) []line {
	switch m.screen {
	case appList:
		return m.appTable(room)
	case nodeList:
		return m.nodeTable(room)
	case targets:
		return m.targetTable(room)
	}
	lines := m.longText()
	from := min(m.scroll, m.scrollMax())
	if m.screen == logs {
		from = m.scrollMax() - from
	}
	return atMost(room, lines[from:])
}

func (m *model) scrollMax() int { return max(len(m.longText())-m.room(), 0) }

// longText returns all lines of a screen that scrolls.
func (m *model) longText() []line {
	switch p := m.preview; {
	case m.screen == problems && len(m.picture.Headline.Problems) == 0:
		return []line{{text: "there is no problem"}}
	case m.screen == problems:
		return m.wrap(explain.Normal, m.picture.Headline.Problems...)
	case m.screen == confirm && p.Refusal != "":
		lines := m.wrap(explain.Warning, p.Title, "This is not possible: "+p.Refusal)
		for _, step := range p.Steps {
			lines = append(lines, m.wrap(explain.Normal, "- "+step)...)
		}
		return lines
	case m.screen == confirm:
		lines := m.wrap(explain.Normal, p.Title+"?")
		if p.Warning != "" {
			lines = append(lines, m.wrap(explain.Warning, "Careful: "+p.Warning)...)
		}
		for _, note := range p.Notes {
			lines = append(lines, m.wrap(explain.Warning, "Careful: "+note)...)
		}
		lines = append(lines, m.wrap(explain.Normal, "", fmt.Sprintf("What will happen (%s):", status.Counted(len(p.Steps), "step")))...)
		for _, step := range p.Steps {
			lines = append(lines, m.wrap(explain.Normal, "- "+step)...)
		}
		return lines
	case m.text == nil:
		return []line{{text: "asking the nodes"}}
	}
	return m.wrap(explain.Normal, m.text...)
}

// row is a row of a table. Its cells are made only if it is on the screen.
type row struct {
	cells  func() []string
	tone   explain.Tone
	chosen bool
}

// table shows the page of rows that has the chosen one.
func (m *model) table(room int, heading []string, rows []row) []line {
	size, all := max(room-1, 1), len(rows)
	if all > size {
		size = max(size-1, 1)
	}
	from := max(slices.IndexFunc(rows, func(r row) bool { return r.chosen }), 0) / size * size
	rows = rows[from:min(from+size, all)]
	cells := [][]string{heading}
	for _, r := range rows {
		cells = append(cells, r.cells())
	}
	widths := make([]int, len(heading))
	for _, texts := range cells {
		for i, text := range texts {
			widths[i] = min(max(widths[i], ansi.StringWidth(clean(text))), max(m.width/4, 8))
		}
	}
	var lines []line
	for i, texts := range cells {
		l := line{text: "    "}
		if i > 0 {
			l = line{fmt.Sprintf("%1s%-3s", map[bool]string{true: ">"}[rows[i-1].chosen], mark(rows[i-1].tone)), rows[i-1].tone}
		}
		for j, text := range texts {
			if text = cmp.Or(clean(text), "-"); j < len(texts)-1 {
				text = ansi.Truncate(text, widths[j], "~")
				text += strings.Repeat(" ", widths[j]-ansi.StringWidth(text)+2)
			}
			l.text += text
		}
		lines = append(lines, l)
	}
	if all > size {
		lines = append(lines, line{text: fmt.Sprintf("    %d to %d of %d", from+1, from+len(rows), all)})
	}
	return atMost(room, lines)
}

func (m *model) appTable(room int) []line {
	var rows []row
	for _, r := range m.rows() {
		rows = append(rows, row{tone: r.Tone, chosen: r.Name == m.app, cells: func() []string {
			state := r.Progress
			if r.Restarts > 0 {
				state += ", " + status.Counted(r.Restarts, "restart")
			}
			return []string{string(r.Name), state, status.Join(r.RunsOn(), " "), r.Failover}
		}})
	}
	if len(rows) == 0 && !m.picture.Taken.IsZero() {
		return []line{{text: "no apps"}}
	}
	return m.table(room, []string{"APP", "STATE", "NODE", "IF ITS NODE GOES DOWN"}, rows)
}

func (m *model) nodeTable(room int) []line {
	var rows []row
	for _, n := range m.nodes() {
		rows = append(rows, row{tone: explain.NodeTone(&n), chosen: n.Name == m.node, cells: func() []string {
			state := explain.NodeStateText(&n)
			if slices.Contains(m.picture.Quorum.Voters, n.Name) {
				state += ",voter"
			}
			return []string{string(n.Name), state, fmt.Sprint(len(n.Running)), explain.IfLost(m.picture.Document, n.Name)}
		}})
	}
	return m.table(room, []string{"NODE", "STATE", "APPS", "IF IT GOES DOWN"}, rows)
}

func (m *model) targetTable(room int) []line {
	var rows []row
	for _, s := range m.seats() {
		r := row{chosen: s.Node == m.target, cells: func() []string { return []string{string(s.Node), cmp.Or(s.Obstacle, "ready")} }}
		if s.Obstacle != "" {
			r.tone = explain.Warning
		}
		rows = append(rows, r)
	}
	return append([]line{{text: fmt.Sprintf("Move %s to which node?", m.app)}}, m.table(max(room-1, 1), []string{"NODE", "CAN IT TAKE OVER?"}, rows)...)
}
