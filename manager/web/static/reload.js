// A refresh does not load a URL with a fragment again, and a reload would still count as coming from the other site.
if (location.hash) {
	const url = new URL(location.href);
	url.searchParams.set("again", "1");
	location.replace(url);
}
