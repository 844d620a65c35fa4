//! Reads a hospital's table of local codes and texts.

use std::collections::BTreeMap;

use super::{ITEMS_MAX, normalise};
use crate::catalogue::table::{Column, Table};
use crate::cause::cause;
use crate::{LineError, Row};

const ROWS_MAX: usize = 20_000;
const TEXT_BYTES_MAX: usize = 200;

pub(crate) const COLUMNS: [Column; 3] = [
    Column::required(
        "local",
        "院内编码|local code|院内代码|院内项目编码|院内项目代码|本院编码|本院代码|本院项目编码|本地编码|本地代码|\
         医院编码|医院项目编码|HIS编码|HIS代码|医嘱编码|医嘱代码|收费编码|order code|his code|procedure code|\
         local text|local name|院内名称|院内项目名称|院内项目|本院名称|本院项目名称|本院项目|本地名称|医嘱名称|\
         检查描述|code|编码|代码|text|description|描述|name|名称",
    ),
    Column::optional(
        "local_name",
        "院内名称|院内项目名称|本院名称|本院项目名称|本地名称|医嘱名称|检查描述|local text|text|description",
    ),
    Column::required(
        "items",
        "互认项目编码|互认编码|互认项目代码|标准编码|标准项目编码|目录编码|联盟编码|item|item code|item codes|\
         catalogue code|catalogue item|互认项目|互认项目名称|标准项目|标准名称|目录项目|对应项目|项目编码|\
         项目代码|item name|项目名称|项目",
    ),
];

/// Each row's line, local code (or else its text), and item codes or names. `无` or `none` gives an empty list,
/// which means that no item applies. A row whose items are blank has not been mapped yet, and is left out.
pub fn code_table(rows: &[Row]) -> Result<Vec<(usize, String, Vec<String>)>, LineError> {
    let table = Table::find(rows, &COLUMNS)?;
    let (mut entries, mut seen) = (Vec::new(), BTreeMap::new());
    for record in table.records(ROWS_MAX)? {
        let mut items = record.list("items");
        if items.is_empty() {
            continue;
        }
        let local = ["local", "local_name"].into_iter().map(|it| record.text(it)).find(|it| !normalise(it).is_empty());
        let Some(local) = local.filter(|text| text.len() <= TEXT_BYTES_MAX) else {
            return Err(record.invalid("local", &cause!("a code or text of at most {} bytes", TEXT_BYTES_MAX)));
        };
        if items.len() > ITEMS_MAX || items.iter().any(|item| item.len() > TEXT_BYTES_MAX) {
            return Err(record.invalid("items", &cause!("at most {} item codes or names", ITEMS_MAX)));
        }
        items.retain(|item| !["无", "不互认", "none"].contains(&normalise(item).as_str()));
        let (line, earlier) = seen.entry(normalise(&local)).or_insert_with(|| (record.line(), items.clone()));
        if *earlier != items {
            return Err(
                record.error("local", cause!("line {} maps it to other items; list them all in one cell", line))
            );
        }
        entries.push((record.line(), local, items));
    }
    if entries.is_empty() {
        return Err(table.header().error("items", "no row names an item; fill in item codes or names"));
    }
    Ok(entries)
}
