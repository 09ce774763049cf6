// Filters the grid and the sections by the words in the search field.
"use strict";
const tools = document.getElementById("tools");
const find = document.getElementById("find");
tools.hidden = false;
tools.addEventListener("submit", (event) => event.preventDefault());
find.addEventListener("input", () => {
  const wanted = find.value.toLowerCase().split(/\s+/);
  const fits = (text) => wanted.every((word) => text.toLowerCase().includes(word));
  let shown = 0;
  for (const cell of document.querySelectorAll("details.cell")) {
    cell.hidden = !fits(cell.firstElementChild.textContent);
    if (!cell.hidden) shown += 1;
  }
  for (const row of document.querySelectorAll(".grid tbody tr")) {
    const links = [...row.querySelectorAll("a")];
    const cells = links.map((a) => document.getElementById(a.hash.slice(1)).parentElement);
    row.hidden = cells.every((cell) => cell.hidden);
  }
  document.getElementById("found").textContent = find.value ? `${shown} cells` : "";
});
