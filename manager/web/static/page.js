// Keeps the page up to date, and lets people drag an app. The page also works without this script.
"use strict";

const live = document.getElementById("live");
const asOf = document.getElementById("as-of");
const silenceMax = 12000; // ms; the server sends the age every 3 s
const patience = 5000; // ms; a drag or a selection holds updates up for this long

let source; // the open EventSource, if any
let heard = Date.now(); // the last message from the server
let taken = asOf.dataset.age ? Date.now() - asOf.dataset.age : 0; // the time of the picture, by this browser's clock
let problem = ""; // why the page gets no updates
let pending; // HTML that waits until the person has finished a drag or a selection
let latest; // the last HTML from the server
let touched = 0; // when the person last began a drag or changed the selection
let dragged; // the row whose app is being dragged

function connect() {
	source?.close();
	heard = Date.now();
	source = new EventSource(location.pathname + location.search);
	source.addEventListener("page", (e) => {
		latest = e.data;
		pending = latest;
		morph();
	});
	source.addEventListener("age", (e) => {
		const [, age, text] = e.data.match(/^(\d+) (.*)/);
		heard = Date.now();
		if (pending === undefined) { // otherwise the person still sees the older picture
			taken = age < 1e12 ? heard - age : 0;
			asOf.textContent = text;
		}
		problem = "";
		showAge();
	});
	source.onerror = async () => {
		source.close();
		source = undefined;
		const answer = await fetch(location.href, { method: "HEAD" }).catch(() => undefined);
		if (answer?.status === 401) problem = "Your login has ended. Reload the page to see how to log in again.";
		else if (answer && answer.status < 500) problem = "The page gets no updates, and keeps trying. This login may have too many pages open.";
		else problem = "The page can't reach regent, and keeps trying.";
		showAge();
	};
}

// The log's box is upside down, so scrollTop is 0 at its end, and negative above that.
function isLogBeingRead() {
	const log = document.getElementById("log");
	if (!log) return false;
	const selection = getSelection();
	return log.scrollTop < -2 || !selection.isCollapsed && log.contains(selection.anchorNode);
}

// holdLog notes whether the log must stand still, and catches up afterwards.
function holdLog() {
	const wasHeld = document.body.classList.contains("log-held");
	const isHeld = document.body.classList.toggle("log-held", isLogBeingRead());
	if (wasHeld && !isHeld) {
		pending = latest;
		morph();
	}
}

function morph() {
	const busy = dragged || !getSelection().isCollapsed;
	if (pending === undefined || busy && Date.now() - touched < patience) return;
	const heldLog = isLogBeingRead() && document.getElementById("log");
	const heldAt = heldLog && heldLog.getBoundingClientRect().top;
	Idiomorph.morph(live, pending, {
		morphStyle: "innerHTML",
		callbacks: {
			beforeNodeMorphed: (node) => !node.hasAttribute?.("data-keep") && !(node.id === "log" && isLogBeingRead()),
			beforeAttributeUpdated: (name) => name !== "open" && name !== "draggable",
		},
	});
	// The cards above the log may have grown or shrunk.
	if (heldLog?.isConnected) scrollBy(0, heldLog.getBoundingClientRect().top - heldAt);
	pending = undefined;
	document.title = document.getElementById("strip").dataset.title;
	markDraggable();
}

function ago(ms) {
	const s = Math.max(Math.round(ms / 1000), 0);
	return s < 120 ? `${s}\u00a0s` : s < 7200 ? `${Math.round(s / 60)}\u00a0min` : `${Math.round(s / 3600)}\u00a0h`;
}

function setText(id, text) {
	const element = document.getElementById(id);
	if (element.textContent !== text) element.textContent = text;
}

function showAge() {
	setText("age", taken ? `, ${ago(Date.now() - taken)} ago` : "");
	setText("offline-title", problem && "Not live");
	setText("offline-cause", problem && ` The state of the cluster is unknown, and this picture may be wrong now. ${problem}`);
	document.body.classList.toggle("offline", problem !== "");
	if (problem) document.title = "Not live · regent";
	else document.title = document.getElementById("strip").dataset.title;
}

// A hidden tab gives its connection up: it costs the nodes nothing, and browsers allow only six connections to one server.
function tick() {
	if (document.hidden) {
		source?.close();
		source = undefined;
		document.title = "regent";
		return;
	}
	const silent = Date.now() - heard > silenceMax;
	if (silent) problem ||= "The page is connecting again.";
	if (!source || silent) connect();
	holdLog();
	morph();
	showAge();
}

document.addEventListener("selectionchange", () => { touched = Date.now(); });
document.addEventListener("scroll", holdLog, true);
document.addEventListener("visibilitychange", tick);
setInterval(tick, 1000);

// Dragging leads to the same preview as a click on the target.

const moveLinks = (row) => [...row.querySelectorAll("ol a[href^='/move']")];

function markDraggable() {
	for (const row of live.querySelectorAll("table.apps tr[id]")) {
		const owner = row.querySelector("ol b");
		if (owner) owner.draggable = row.querySelector("ol a[href^='/move']") !== null;
	}
}

// targetOf returns the node under the pointer: one in the dragged app's row, or one in the list at the top.
function targetOf(e) {
	const chip = e.target.closest?.("#nodes a, ol a[href^='/move'], ol span");
	if (!dragged || !chip || !chip.dataset.node && !dragged.contains(chip)) return undefined;
	return chip.dataset.node ?? chip.firstChild.textContent.trim();
}

live.addEventListener("dragstart", (e) => {
	if (!e.target.matches?.("ol b")) return;
	dragged = e.target.closest("tr");
	touched = Date.now();
	e.dataTransfer.setData("text/plain", dragged.id.slice(2));
	e.dataTransfer.effectAllowed = "move";
	const able = moveLinks(dragged).map((a) => a.textContent);
	const listed = [...dragged.querySelectorAll("ol b, ol span")].map((chip) => chip.firstChild.textContent.trim());
	for (const chip of document.querySelectorAll("#nodes a")) {
		const unknown = dragged.querySelector(".more") && !listed.includes(chip.dataset.node);
		chip.classList.add(able.includes(chip.dataset.node) || unknown ? "target" : "no-target");
	}
	dragged.classList.add("dragging");
});

live.addEventListener("dragover", (e) => { if (targetOf(e)) e.preventDefault(); });
live.addEventListener("dragenter", (e) => { if (targetOf(e)) e.preventDefault(); });

live.addEventListener("drop", (e) => {
	const node = targetOf(e);
	if (!node) return;
	e.preventDefault();
	location.href = "/do?" + new URLSearchParams({ do: "takeover", app: dragged.id.slice(2), node });
});

live.addEventListener("dragend", () => {
	for (const element of live.querySelectorAll(".target, .no-target, .dragging")) element.classList.remove("target", "no-target", "dragging");
	dragged = undefined;
	morph();
});

document.addEventListener("keydown", (e) => {
	const filter = document.querySelector("#filter input");
	if (e.key === "/" && filter && !e.target.matches("input, select")) {
		e.preventDefault();
		filter.focus();
	}
});

// A refused confirmation is the answer to a POST, which the browser can't load again. The history gets its preview instead.
const preview = document.getElementById("confirm");
if (preview && !location.search) history.replaceState(null, "", preview.dataset.link);

markDraggable();
tick();
