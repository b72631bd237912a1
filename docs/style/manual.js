// On a small screen, a drawer covers the page. The theme leaves it open after a link to a section of the same page.
addEventListener("click", ({ target }) => {
  if (!target.closest(".sidebar-drawer a, .toc-drawer a")) return;
  for (const toggle of document.querySelectorAll(".sidebar-toggle")) toggle.checked = false;
});
