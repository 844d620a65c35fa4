//! The installed fonts, and their rare characters for browsers whose system lacks them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, PoisonError};
use std::time::SystemTime;

use tessera_base::internal::spawn_blocking;
use tessera_dicom::report::typeset::web_font;
use tokio::sync::Mutex;

const SYSTEM_FOLDER: &str = "/usr/share/fonts/truetype";
/// Where Debian has them, in order of preference. The first one suffices, and the others add rare characters.
const SYSTEM_FONTS: [&str; 5] = [
    "wqy/wqy-microhei.ttc",
    "droid/DroidSansFallbackFull.ttf",
    "dejavu/DejaVuSans.ttf",
    "hanazono/HanaMinA.ttf",
    "hanazono/HanaMinB.ttf",
];
const FONTS_MAX: usize = 14;
/// Characters in one printable page.
const EMBEDDED_MAX: usize = 64;

/// The fonts take 60 MB, so they are read again only when a file changes.
static LOADED: std::sync::Mutex<Option<Loaded>> = std::sync::Mutex::new(None);

struct Loaded {
    files: Vec<(PathBuf, u64, Option<SystemTime>)>,
    fonts: Arc<Vec<Vec<u8>>>,
}

/// The font files that were installed with the program, by name, and then the system's others. Blocks for the disk.
pub(crate) fn installed_fonts() -> Arc<Vec<Vec<u8>>> {
    let program = std::env::current_exe().unwrap_or_default();
    let folder = program.ancestors().nth(2).and_then(|it| it.join("share/tessera/fonts").read_dir().ok());
    let own = BTreeSet::<PathBuf>::from_iter(folder.into_iter().flatten().flatten().map(|it| it.path()));
    let is_packaged = |name: &str| own.iter().any(|it| it.to_string_lossy().ends_with(name));
    let others = SYSTEM_FONTS.into_iter().filter(|it| !it.rsplit('/').next().is_some_and(is_packaged));
    let files = own.iter().cloned().chain(others.map(|it| Path::new(SYSTEM_FOLDER).join(it)));
    let readable = files.filter_map(|path| {
        let file = std::fs::File::open(&path).ok()?.metadata().ok()?;
        file.is_file().then(|| (path, file.len(), file.modified().ok()))
    });
    let files = Vec::from_iter(readable.take(FONTS_MAX));
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    loaded.take_if(|it| it.files != files || it.fonts.len() != files.len());
    let load = || Loaded { fonts: Arc::new(files.iter().filter_map(|it| std::fs::read(&it.0).ok()).collect()), files };
    loaded.get_or_insert_with(load).fonts.clone()
}

/// A block is 256 code points. These have ideographs beyond GBK; `portal/rare_characters.ts` names the same.
fn is_rare(block: u32) -> bool {
    matches!(block, 0x34..=0x4D | 0x9F | 0x200..=0x2EE | 0x2F8..=0x2FA | 0x300..=0x323)
}

/// A TrueType file of one block of rare characters. Anybody may ask, so each is made once, and one at a time.
pub async fn rare_font(block: u32) -> Option<Vec<u8>> {
    static MADE: Mutex<BTreeMap<u32, Option<Vec<u8>>>> = Mutex::const_new(BTreeMap::new());
    let first = is_rare(block).then(|| block * 256)?;
    let characters = char::from_u32(first)?..=char::from_u32(first + 255)?;
    let mut made = MADE.lock().await;
    let make = move || made.entry(block).or_insert_with(|| web_font(&installed_fonts(), characters)).clone();
    spawn_blocking(make).await.ok()?
}

/// Style rules that embed the text's rare characters as the family `Rare`. Blocks for the disk if it has any.
pub(super) fn embedded_faces(text: &str) -> String {
    let rare =
        BTreeSet::from_iter(text.chars().filter(|it| is_rare(u32::from(*it) / 256) && !('一'..='龥').contains(it)));
    let fonts = if rare.is_empty() { Arc::default() } else { installed_fonts() };
    let face = |it: char| {
        let (code, data) = (u32::from(it), data_encoding::BASE64.encode(&web_font(&fonts, it..=it)?));
        Some(format!(
            "@font-face {{ font-family: Rare; unicode-range: U+{code:X}; src: url(data:font/ttf;base64,{data}) }}\n"
        ))
    };
    rare.into_iter().take(EMBEDDED_MAX).filter_map(face).collect()
}
