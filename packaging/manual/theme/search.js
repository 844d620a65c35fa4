// Searches MkDocs' index by substring. Its own search needs spaces between words, and a server.

/** @typedef {{ location: string, page: string, title: string, text: string }} Section */

const RESULTS_MAX = 30;
/**
 * What comes first for everyday wording that the manual does not use, and for a word that many pages share.
 * @type {[RegExp, string][]}
 */
const BEST_ANSWERS = [
  [/(硬盘|磁盘|数据盘|服务器).?(坏|故障)|换硬盘|^(数据)?恢复(数据)?$/, 'zh/operate/dead-server.html'],
  [/^(检查|结果)*互认$/, 'zh/clinical/recognition.html'],
  [/(拒绝|不同意|不愿意?)共享/, 'zh/clinical/consent.html#登记或解除禁止调阅'],
];
/**
 * Everyday wording, and the manual's words for it. A query is searched in both.
 * @type {[RegExp, string][]}
 */
const SYNONYMS = [
  [/片子|图片|影像(?=.不|加载|[太很好][慢卡])/g, '图像'],
  [/病人/g, '患者'],
  [/硬盘/g, '磁盘'],
  [/登陆/g, '登录'],
  [/看不了|看不到|无法打开|调不出来?|出不来/g, '打不开'],
  [/登不上|登不进去?|登录不上|无法登录/g, '登录不了'],
  [/起不来|无法启动/g, '启动不了'],
  [/锁了|锁住/g, '被锁'],
  [/找不到|搜不到/g, '查不到'],
  [/[太好]慢|[很太]卡/g, '很慢'],
  [/名字/g, '姓名'],
  [/昏迷|抢救/g, '紧急调阅'],
];
/** These words make a question, and say nothing about its subject. */
const QUESTION_WORDS = /怎么办|怎么回事|为什么|怎么|如何/g;
const root = /** @type {HTMLScriptElement} */ (document.currentScript).src;
const input = /** @type {HTMLInputElement} */ (document.querySelector('header input'));
const results = /** @type {HTMLElement} */ (document.getElementById('search-results'));
const isChinese = document.documentElement.lang !== 'en';
/** @type {Promise<Section[] | undefined> | undefined} */
let loading;

/** @returns {Promise<Section[] | undefined>} */
function load() {
  return new Promise(resolve => {
    const script = document.createElement('script');
    script.src = new URL('search/sections.js', root).href;
    script.onload = script.onerror = () => resolve(Reflect.get(window, 'manualSections'));
    document.head.append(script);
  });
}

/**
 * The query's words and their synonyms. Chinese also counts in overlapping pairs of characters, so a question need not match as a whole.
 * @param {string} query
 */
function termsOf(query) {
  const typed = query.normalize('NFKC').toLowerCase().replace(QUESTION_WORDS, ' ');
  const reworded = SYNONYMS.reduce((text, [wording, word]) => text.replace(wording, word), typed);
  const words = Array.from(`${typed} ${reworded}`.match(/\p{sc=Han}+|[\w.-]+/gu) || []);
  const pairs = words.filter(it => /\p{sc=Han}/u.test(it)).flatMap(word => Array.from(word.slice(1), (_, at) => word.slice(at, at + 2)));
  return [...new Set([...words, ...pairs])];
}

/**
 * The reader's language comes first. Rare terms and headings weigh most.
 * @param {Section[]} sections
 * @param {string[]} terms
 */
function rank(sections, terms) {
  const all = sections.map(section => ({ section, text: `${section.page} ${section.title} ${section.text}`.toLowerCase(), score: 0 }));
  for (const term of terms) {
    const hits = all.filter(it => it.text.includes(term));
    for (const hit of hits) {
      const headings = [hit.section.page, hit.section.title].filter(it => it.toLowerCase().includes(term)).length;
      hit.score += Math.log(1 + all.length / hits.length) * (2 + headings);
    }
  }
  for (const [wording, location] of BEST_ANSWERS) {
    const best = wording.test(terms[0] || '') && all.find(it => it.section.location.startsWith(location));
    if (best) best.score = Number.MAX_VALUE;
  }
  const found = all.filter(it => it.score > 0).sort((a, b) => b.score - a.score).map(it => it.section);
  return [isChinese, !isChinese].flatMap(wanted => found.filter(it => it.location.startsWith('zh/') === wanted));
}

/**
 * @param {string} tag
 * @param {(string | Node)[]} children
 */
function element(tag, children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/**
 * @param {Section} section
 * @param {string[]} terms
 */
function result({ location, page, title, text }, terms) {
  const link = element('a', [page === title ? page : `${page} › ${title}`]);
  link.setAttribute('href', new URL(location, root).href);
  const term = terms.find(it => text.toLowerCase().includes(it)) || '';
  const start = text.toLowerCase().indexOf(term);
  const end = start + term.length;
  return element('p', [link, text.slice(Math.max(0, start - 40), start), element('mark', [text.slice(start, end)]), text.slice(end, end + 90), '…']);
}

input.addEventListener('input', async () => {
  loading = loading || load();
  const sections = await loading;
  const terms = termsOf(input.value);
  results.textContent = '';
  if (!terms.length) return;
  const found = rank(sections || [], terms);
  const shown = found.slice(0, RESULTS_MAX);
  const count = isChinese ? `找到 ${found.length} 处，显示 ${shown.length} 处。` : `${found.length} found, ${shown.length} shown.`;
  const failure = isChinese ? '无法加载搜索索引，请刷新页面。' : 'The search index could not be loaded. Reload the page.';
  results.append(element('p', [sections ? count : failure]), ...shown.map(it => result(it, terms)));
  window.scrollTo(0, 0);
});

// A link may lead into the page that the results hide.
document.addEventListener('click', event => {
  if (event.target instanceof HTMLAnchorElement && !event.ctrlKey && !event.metaKey) results.textContent = '';
});
