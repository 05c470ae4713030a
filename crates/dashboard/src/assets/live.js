// Keeps a page up to date. Without this script, every page still works, but only shows its first version.
const main = document.getElementById('content');
const connection = document.getElementById('connection');
const exact = document.getElementById('exact');
const skew = document.body.dataset.now - Date.now();
// The server sends a heartbeat every 10 seconds.
const HEARTBEAT_TIMEOUT = 25000;
const UNITS = [[172800, 86400, 'd'], [7200, 3600, 'h'], [120, 60, 'm'], [0, 1, 's']];
let source, timer, retryDelay = 500;

function relative(at) {
  const seconds = (Date.now() + skew - Date.parse(at)) / 1000;
  const [, size, unit] = UNITS.find(([least]) => Math.abs(seconds) >= least);
  const amount = Math.floor(Math.abs(seconds) / size) + unit;
  return seconds <= -1 ? `in ${amount}` : `${amount} ago`;
}

function showTimes(root) {
  const isExact = exact?.ariaPressed === 'true';
  for (const time of root.querySelectorAll('time')) {
    const text = isExact ? time.dateTime : relative(time.dateTime);
    if (time.textContent !== text) time.textContent = text;
    time.title ||= time.dateTime;
  }
}

// Changes only what differs, so that focus, selection, scrolling and typed text stay.
function morph(old, next) {
  if (old.isEqualNode(next)) return;
  if (old.nodeType === Node.TEXT_NODE) return old.replaceData(0, old.length, next.data);
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  morphChildren(old, next);
}

function morphChildren(old, next) {
  const wanted = new Set([...next.children].map((child) => child.id));
  const known = new Map();
  for (const child of [...old.children].filter((child) => child.id)) {
    if (wanted.has(child.id)) known.set(child.id, child);
    else child.remove();
  }
  let at = old.firstChild;
  for (const node of [...next.childNodes]) {
    const match = node.id ? known.get(node.id) : at && !at.id && at.nodeName === node.nodeName && at;
    known.delete(node.id);
    if (match && match === at) at = at.nextSibling;
    else old.insertBefore(match || node, at);
    if (match) morph(match, node);
  }
  while (at?.nextSibling) at.nextSibling.remove();
  at?.remove();
}

function show(html) {
  const template = document.createElement('template');
  const focused = document.activeElement;
  template.innerHTML = html;
  showTimes(template.content);
  morphChildren(main, template.content);
  if (focused?.isConnected && focused !== document.activeElement) focused.focus({ preventScroll: true });
}

function report(tone, text) {
  if (connection.textContent !== text) connection.textContent = text;
  connection.className = `s ${tone}`;
  document.body.classList.toggle('lost', tone === 'bad');
}

function later(action, delay) {
  clearTimeout(timer);
  timer = setTimeout(action, delay);
}

function lost() {
  source.close();
  report('bad', 'Connection lost. Reconnecting…');
  later(connect, retryDelay);
  retryDelay = Math.min(retryDelay * 2, 5000);
}

function connect() {
  source?.close();
  clearTimeout(timer);
  // Browsers allow only six connections to a server, so hidden tabs close theirs.
  if (document.hidden) return report('waiting', 'Paused');
  let parts = [];
  const query = new URLSearchParams({ page: location.pathname + location.search, version: main.dataset.version });
  source = new EventSource(`/stream?${query}`);
  source.onerror = lost;
  source.addEventListener('heartbeat', () => later(lost, HEARTBEAT_TIMEOUT));
  source.addEventListener('signed-out', () => location.reload());
  source.onmessage = (event) => {
    const { version, title, steps } = JSON.parse(event.data);
    if (steps) {
      parts = steps.flatMap((step) => (typeof step === 'string' ? step : parts.slice(...step)));
      show(parts.join(''));
      document.title = title;
    }
    main.dataset.version = version;
    retryDelay = 500;
    report('good', 'Live');
    later(lost, HEARTBEAT_TIMEOUT);
    watchEnd();
  };
  later(lost, HEARTBEAT_TIMEOUT);
}

const end = new IntersectionObserver((entries) => {
  const link = entries.find((entry) => entry.isIntersecting)?.target;
  if (!link || link.search === location.search) return;
  history.replaceState(null, '', link.href);
  connect();
}, { rootMargin: '200px' });

function watchEnd() {
  end.disconnect();
  const link = document.getElementById('more');
  if (link) end.observe(link);
}

if (exact) {
  exact.hidden = false;
  exact.ariaPressed = sessionStorage.exact ?? 'false';
  exact.onclick = () => {
    exact.ariaPressed = sessionStorage.exact = String(exact.ariaPressed !== 'true');
    showTimes(main);
  };
}
showTimes(main);
setInterval(() => document.hidden || showTimes(main), 1000);
if (main.dataset.version) {
  document.addEventListener('visibilitychange', connect);
  connect();
}
